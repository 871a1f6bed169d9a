/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "tests/lib/bpf_frozen.h"

#include <bpf/btf.h>
#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "edge/forwarder/loader/stages.h"
#include "tests/lib/bpf_fixture.h"

#define FROZEN_VALUE 0x12345678 /* as jiffies, it is later than any timeout after 0 */

static bool is_unpredictable(const struct bpf_insn *insn)
{
	return insn->code == (BPF_JMP | BPF_CALL) && !insn->src_reg &&
	       (insn->imm == BPF_FUNC_jiffies64 || insn->imm == BPF_FUNC_ktime_get_ns ||
		insn->imm == BPF_FUNC_ktime_get_coarse_ns ||
		insn->imm == BPF_FUNC_ktime_get_boot_ns || insn->imm == BPF_FUNC_get_prandom_u32);
}

static void freeze(uint8_t *image)
{
	const Elf64_Ehdr *header = (const void *)image;
	const Elf64_Shdr *sections = (const void *)(image + header->e_shoff);

	assert_memory_equal(header->e_ident, ELFMAG, SELFMAG);
	for (const Elf64_Shdr *s = sections; s < sections + header->e_shnum; s++) {
		struct bpf_insn *insns = (void *)(image + s->sh_offset);

		if (!(s->sh_flags & SHF_EXECINSTR))
			continue;
		for (size_t i = 0; i < s->sh_size / sizeof(*insns); i++)
			if (is_unpredictable(&insns[i]))
				insns[i] = (struct bpf_insn){.code = BPF_ALU64 | BPF_MOV | BPF_K,
							     .imm = FROZEN_VALUE};
	}
}

struct constant {
	const char *name;
	uint8_t *value;
	size_t bytes;
};

/* Returns false after the last constant. */
static bool constant_at(struct bpf_object *obj, uint32_t idx, struct constant *ret_constant)
{
	struct bpf_map *map = bpf_object__find_map_by_name(obj, ".rodata");
	const struct btf *btf = bpf_object__btf(obj);
	const struct btf_type *section = btf__type_by_id(
		btf, (uint32_t)btf__find_by_name_kind(btf, ".rodata", BTF_KIND_DATASEC));
	const struct btf_var_secinfo *var = btf_var_secinfos(section) + idx;
	size_t ignored;

	if (idx >= btf_vlen(section))
		return false;
	ret_constant->name = btf__name_by_offset(btf, btf__type_by_id(btf, var->type)->name_off);
	ret_constant->value = (uint8_t *)bpf_map__initial_value(map, &ignored) + var->offset;
	ret_constant->bytes = var->size;
	return true;
}

static void configure(struct bpf_object *obj, struct bpf_object *settings)
{
	struct bpf_program *prog = NULL;
	struct bpf_map *map = NULL;
	struct constant from, to;

	while ((map = bpf_object__next_map(obj, map))) {
		struct bpf_map *like = bpf_object__find_map_by_name(settings, bpf_map__name(map));

		if (like && bpf_map__type(like) == bpf_map__type(map))
			bpf_map__set_max_entries(map, bpf_map__max_entries(like));
	}
	while ((prog = bpf_object__next_program(obj, prog))) {
		struct bpf_program *like =
			bpf_object__find_program_by_name(settings, bpf_program__name(prog));

		bpf_program__set_autoload(prog, !like || bpf_program__autoload(like));
	}
	/* The release's fast path leaves its choice in dp_work only on request. */
	for (uint32_t k = 0; constant_at(obj, k, &to); k++)
		if (!strcmp(to.name, "dp_keeps_choice"))
			*to.value = 1;
	for (uint32_t i = 0; constant_at(settings, i, &from); i++)
		for (uint32_t k = 0; constant_at(obj, k, &to); k++)
			if (!strcmp(from.name, to.name)) {
				assert_int_equal(from.bytes, to.bytes);
				memcpy(to.value, from.value, to.bytes);
			}
}

struct bpf_object *bf_frozen_load(const char *path, struct bpf_object *settings)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	struct bpf_object *obj;
	size_t bytes;
	void *image;

	if (fd < 0)
		fail_msg("%s: %s", path, strerror(errno));
	bytes = (size_t)lseek(fd, 0, SEEK_END);
	image = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE, fd, 0);
	close(fd);
	assert_ptr_not_equal(image, MAP_FAILED);
	freeze(image);
	obj = bpf_object__open_mem(image, bytes, NULL);
	assert_non_null(obj);
	configure(obj, settings);
	bpf_map__set_map_flags(bpf_object__find_map_by_name(obj, "dp_bport"), BPF_F_MMAPABLE);
	assert_int_equal(bpf_object__load(obj), 0);
	if (bpf_object__find_map_by_name(obj, "dp_stages"))
		assert_int_equal(dp_stages_connect(obj), 0);
	munmap(image, bytes);
	return obj;
}
