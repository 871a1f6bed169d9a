/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_invite_abi.h - what the forwarder must know about join tokens in order to confine their tunnels (bpf/prog/dp_invite.h). */
#ifndef DP_INVITE_ABI_H
#define DP_INVITE_ABI_H

/* A token's address lies in the mesh's /64, and its next 16 bits are all ones. `addr` has 16 bytes. */
#define DP_INVITE_IS_ADDR(addr) ((addr)[8] == 0xff && (addr)[9] == 0xff)
/* A mesh without IPv6 has the addresses 198.19.0.0/16, from a range that the internet does not route (RFC 2544). Its tokens have
 * 198.19.255.0/24. `addr` has 4 bytes. */
#define DP_INVITE_IS_MESH4(addr) ((addr)[0] == 198 && (addr)[1] == 19)
#define DP_INVITE_IS_ADDR4(addr) (DP_INVITE_IS_MESH4(addr) && (addr)[2] == 0xff)
/* A join request is a UDP payload of this length whose second byte has this value (cmd/mesh/token.h). */
#define DP_INVITE_BYTES 160
#define DP_INVITE_REQUEST 3

#endif
