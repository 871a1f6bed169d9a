/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Asks a person before a change that edged finds harmful. */
#include <errno.h>
#include <string.h>

#include "cmd/edgectl/edgectl.h"

static int refuse(struct err *e)
{
	(void)err_set(e, -ECANCELED, "cancelled; nothing was changed");
	return CTL_REFUSED;
}

int ectl_change_confirmed(const struct ectl_line *l, struct ctl_client *c,
			  const msgpack_object **ret_result, struct err *e)
{
	struct ctl_args a = l->args;
	int rc;

	a.confirm = a.confirmed = 1;
	if (!l->is_forced && ectl_is_typed(l))
		a.has |= CTL_BIT(confirm);
	rc = ectl_change(l, c, l->command->method, &a, ret_result, e);
	if (rc != CTL_REFUSED || !(a.has & CTL_BIT(confirm)))
		return rc;
	a.has = l->args.has;
	if (e->code == -ENETDOWN)
		a.has |= CTL_BIT(confirmed);
	else if (strstr(e->text, "takes no parameter 'confirm'"))
		(void)err_set(e, -ENOSYS,
			      "this edged is too old to tell whether the change stops a service");
	else
		return rc;
	ectl_error_line("edgectl: warning: %s", e->text);
	if (!ectl_says_yes("Continue?"))
		return refuse(e);
	return ectl_change(l, c, l->command->method, &a, ret_result, e);
}

int ectl_take_out(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		  struct err *e)
{
	const msgpack_object *result;
	int rc = ectl_change_confirmed(l, c, &result, e);

	if (!rc)
		ectl_answer(l, result, ret_exit);
	return rc;
}

int ectl_move_ports(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		    struct err *e)
{
	int rc = ectl_take_out(l, c, ret_exit, e);
	struct ectl_line forced = *l;

	if (rc != CTL_REFUSED || e->code != -EXDEV)
		return rc;
	ectl_error_line("edgectl: warning: %s", e->text);
	if (!l->is_forced && !ectl_is_typed(l)) {
		(void)err_set(e, -EXDEV,
			      "nothing is changed, because a backend's port would move; --force "
			      "makes the change");
		return CTL_REFUSED;
	}
	if (!l->is_forced && !ectl_says_yes("Continue?"))
		return refuse(e);
	(void)ctl_args_set(&forced.args, CTL_A_verb, "force", "--force", NULL); /* it fits */
	return ectl_take_out(&forced, c, ret_exit, e);
}

int ectl_pass_force(struct ectl_line *l, struct err *e)
{
	return l->is_forced ? ctl_args_set(&l->args, CTL_A_verb, "force", "--force", e) : 0;
}
