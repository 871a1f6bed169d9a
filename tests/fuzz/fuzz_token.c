/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Join tokens and the responses to a join request. The input is tried as a token's text, as a token's bytes and as a response. */
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/mesh/token.h"

#define INPUT_MAX 1600

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* An accepted token survives a round trip. With a checksum, it is refused once a character is missing or different. */
static void try_text(const char *text, size_t choice)
{
	struct mesh_token t, again;
	char first[MESH_TOKEN_TEXT], second[MESH_TOKEN_TEXT];
	size_t at;

	if (mesh_token_read(text, &t, NULL))
		return;
	mesh_token_write(&t, first);
	if (model_name_check(t.cluster) || mesh_token_read(first, &again, NULL))
		abort();
	mesh_token_write(&again, second);
	if (strcmp(first, second) != 0)
		abort();
	mesh_token_finish(&t);
	mesh_token_write(&t, first);
	if (mesh_token_read(first, &again, NULL))
		abort();
	at = choice % strlen(first);
	first[at] = first[at] == 'A' ? 'B' : 'A';
	if (!mesh_token_read(first, &again, NULL))
		abort();
	first[at] = 0;
	if (!mesh_token_read(first, &again, NULL))
		abort();
}

static void try_response(const uint8_t *data, size_t size)
{
	struct mesh_answer a;

	if (mesh_answer_read(data, size, &a))
		return;
	if (a.other[0] && model_name_check(a.other))
		abort(); /* edgectl prints it */
	if (a.refusal ? !sodium_is_zero(a.key, sizeof(a.key)) : !ip_is_unicast(&a.addr))
		abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char encoded[2 * INPUT_MAX] = "edge-", *text;
	size_t choice = 0;

	if (size > INPUT_MAX || sodium_init() < 0)
		return 0;
	for (size_t i = 0; i < size; i++)
		choice += data[i];
	text = strndup((const char *)data, size);
	if (!text)
		abort();
	try_text(text, choice);
	free(text);
	sodium_bin2base64(encoded + 5, sizeof(encoded) - 5, data, size,
			  sodium_base64_VARIANT_URLSAFE_NO_PADDING);
	try_text(encoded, choice);
	try_response(data, size);
	return 0;
}
