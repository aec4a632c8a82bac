/*
 * white_list.h - the address patterns of RocketMQ's ACL 1.0 (its RemoteAddressStrategyFactory). Pure; any thread.
 *
 *   *   *.*.*.*   *:*:*:*:*:*:*:*          everybody, of IPv4 and IPv6
 *   10.0.0.7   2001:db8::7                 one address
 *   10.0.0.7,2001:db8::7                   several
 *   10.0.0.{7,9}   2001:db8::{7,a}         several that differ in the last part
 *   10.0.*.*   10.0.1-3.*   2001:db8::1-ff:*   a part is a star or a range
 *   2001:db8:*                             of IPv6, what follows a star or a range may be left out
 *
 * RocketMQ ignores all that follows the first star or range, so there 10.0.*.7 lets 10.0.0.8 in. Here each part counts.
 */
#ifndef BROKER_ACCESS_WHITE_LIST_H
#define BROKER_ACCESS_WHITE_LIST_H

#include "common/net/addr.h"

#define WHITE_LIST_MAX 1024u /* addresses and ranges; each request is compared with them */

/* Zeroed memory is an empty list. */
struct white_list {
    bool has_everybody;
    uint32_t count, cap;
    struct address_range *ranges;
};

/* A blank pattern adds nothing. ERR_INVALID or ERR_TOO_LARGE: a part of the pattern may have been added. The text of
 * the error does not quote the pattern. */
int white_list_add(struct white_list *list, struct str pattern, struct err *err) MUSTCHECK;
bool white_list_has(const struct white_list *list, const union addr *peer);
void white_list_release(struct white_list *list);

#endif
