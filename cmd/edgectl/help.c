/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Help at three levels: all commands on one screen, the commands of one noun, and one command.
 * packaging/edgectl.completion reads the usage lines of `edgectl help all`. */
#include <stdio.h>
#include <string.h>

#include "cmd/edgectl/edgectl.h"

#define HELP_COLUMNS 80
#define OPTION_COLUMN 24

/* At most 23 lines, so that it fits a terminal of 24 together with the prompt. */
static const char overview[] =
	"usage: edgectl [--json] [--socket PATH] COMMAND [ARGUMENT...]\n"
	"Set up\n"
	"  mesh init|invite|join|leave|...    Create a mesh; add or remove machines\n"
	"  keys list|add|use|rm|export        Rotate the cluster key\n"
	"Configure\n"
	"  publish                            Publish an application of this machine\n"
	"  service add|set|show|list|rm       Define VIPs, their ports and policies\n"
	"  backend add|set|show|list|rm       Register the applications behind a service\n"
	"  filter add|list|rm|flush           Deny or allow client addresses\n"
	"  apply, export                      Load or save the configuration as a file\n"
	"  history, undo, resolve             Show or revert changes; accept conflicts\n"
	"Maintain\n"
	"  backend|node|region drain|undrain  Stop or resume new flows (also: container)\n"
	"  node list|show|rm|restore          Inspect nodes; remove a dead node\n"
	"  plan, wait                         Simulate a failure; wait for nodes to sync\n"
	"Monitor\n"
	"  status, events                     Show problems and state; recent changes\n"
	"  stats, top, clients                Show packet counters; rates; top sources\n"
	"Troubleshoot\n"
	"  doctor, verify                     Check this machine; its forwarding tables\n"
	"  route show, trace                  Explain where a service or a packet goes\n"
	"  capture, hist, quarantine          Record or time packets; list bad records\n"
	"Details and examples: edgectl COMMAND --help. Also: edgectl help all, --version\n";

static const char global_help[] =
	"Options of every command:\n"
	"  --json                print the result as JSON, and never ask a question\n"
	"  --socket PATH         control socket of edged (default: $EDGE_SOCKET, or\n"
	"                        " ECTL_SOCKET_DEFAULT ")\n";

/* Prints up to the end of the line of text and returns the next line. The cursor is at `column`; further lines are indented.
 * A group in square brackets is not split. */
static const char *print_wrapped(const char *text, size_t column, size_t indent)
{
	const char *p = text;

	while (*p && *p != '\n') {
		size_t spaces = strspn(p, " "), len;
		const char *word = p + spaces;

		len = *word == '[' ? strcspn(word, "]\n") : 0;
		len += strcspn(word + len, " \n");
		if (column > indent && column + 1 + len > HELP_COLUMNS) {
			printf("\n%*s", (int)indent, "");
			column = indent;
		} else if (spaces) {
			putchar(' ');
			column++;
		}
		printf("%.*s", (int)len, word);
		column += len;
		p = word + len;
	}
	putchar('\n');
	return *p ? p + 1 : p;
}

static const char *print_verbatim(const char *text, const char *indent)
{
	size_t len = strcspn(text, "\n");

	printf("%s%.*s\n", indent, (int)len, text);
	return text + len + (text[len] != 0);
}

static void add(char *buf, size_t cap, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static void add(char *buf, size_t cap, const char *fmt, ...)
{
	size_t len = strlen(buf);
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(buf + len, cap - len, fmt, ap);
	va_end(ap);
}

/* "--force", "--weight N" or "--wait[=DURATION]" */
static const char *option_form(const struct ectl_option *o, char buf[ECTL_NAME_MAX])
{
	if (!o->value)
		snprintf(buf, ECTL_NAME_MAX, "--%s", o->name);
	else
		snprintf(buf, ECTL_NAME_MAX, o->implied ? "--%s[=%s]" : "--%s %s", o->name,
			 o->value);
	return buf;
}

static void print_usage(const char *before, const struct ectl_command *c)
{
	char line[1024] = "edgectl ", text[ECTL_NAME_MAX];

	add(line, sizeof(line), "%s", ectl_command_name(c, text));
	for (size_t i = 0; i < ECTL_WORDS_MAX && c->positional[i].name; i++) {
		const struct ectl_option *o = &c->positional[i];

		add(line, sizeof(line), o->is_optional ? " [%s]%s" : " %s%s", o->name,
		    o->is_repeatable ? "..." : "");
	}
	for (size_t i = 0; i < ECTL_OPTIONS_MAX && c->option[i].name; i++) {
		const struct ectl_option *o = &c->option[i];

		add(line, sizeof(line), o->is_required ? " %s%s" : " [%s]%s", option_form(o, text),
		    o->is_repeatable ? "..." : "");
	}
	fputs(before, stdout);
	print_wrapped(line, strlen(before), strlen(before) + 6);
}

/* Prints a term, and beside it one line of text. Returns the next line. */
static const char *print_term(const char *term, size_t len, const char *text)
{
	if (len > OPTION_COLUMN - 4)
		printf("  %.*s\n%*s", (int)len, term, OPTION_COLUMN, "");
	else
		printf("  %-*.*s", OPTION_COLUMN - 2, (int)len, term);
	return print_wrapped(text, OPTION_COLUMN, OPTION_COLUMN);
}

static void print_options(const struct ectl_command *c)
{
	char form[ECTL_NAME_MAX];

	if (c->option[0].name)
		puts("\nOptions:");
	for (size_t i = 0; i < ECTL_OPTIONS_MAX && c->option[i].name; i++)
		print_term(form, strlen(option_form(&c->option[i], form)), c->option[i].help);
}

static void help_command(const struct ectl_command *c)
{
	print_usage("usage: ", c);
	putchar('\n');
	print_wrapped(c->help, 0, 0);
	if (c->details)
		putchar('\n');
	for (const char *p = c->details; p && *p;) {
		size_t len = strcspn(p, "\t\n");

		if (p[len] == '\t')
			p = print_term(p, len, p + len + 1);
		else
			p = *p == ' ' ? print_verbatim(p, "") : print_wrapped(p, 0, 0);
	}
	print_options(c);
	printf("\n%s\nExample:\n", global_help);
	for (const char *p = c->example; *p;)
		p = print_verbatim(p, "  ");
}

static void print_list(const struct ectl_command *table)
{
	for (const struct ectl_command *c = table; c->noun; c++) {
		print_usage("  ", c);
		fputs("      ", stdout);
		print_wrapped(c->help, 6, 6);
	}
}

static void help_noun(const struct ectl_command *table)
{
	printf("usage: edgectl %s COMMAND [ARGUMENT...]\n\n", table->noun);
	print_list(table);
	puts("\nExamples:");
	for (const struct ectl_command *c = table; c->noun; c++)
		print_verbatim(c->example, "  ");
	printf("\nOptions and details: edgectl %s COMMAND --help\n", table->noun);
}

static void help_all(void)
{
	print_verbatim(overview, "");
	putchar('\n');
	for (const struct ectl_command *const *t = ectl_tables; *t; t++)
		print_list(*t);
	printf("\n%s\nExit codes: 0 success, 1 refused or not found, 2 usage error,\n"
	       "3 edged cannot be reached.\n",
	       global_help);
}

void ectl_help(const struct ectl_line *l)
{
	if (l->command)
		help_command(l->command);
	else if (l->table)
		help_noun(l->table);
	else if (l->is_help_all)
		help_all();
	else
		fputs(overview, stdout);
}
