/*
 * floating_ip.h - keeps an IP address on this machine for as long as the loop asks for it, and announces it.
 *
 * The address has a lifetime of FLOATING_LIFETIME_S, which the loop renews. So the kernel drops it when the process is
 * killed or hangs. Until then the old machine may still answer ARP requests, so a new holder repeats its announcement
 * often at first. Loop thread; the system calls are made on the thread "address".
 */
#ifndef BROKER_FLOATING_IP_H
#define BROKER_FLOATING_IP_H

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/net/addr.h"
#include "common/runtime/loop.h"

#define FLOATING_LIFETIME_S 2u

/* By then clients have noticed the resets of a leader that was killed or has handed over. */
#define FLOATING_SETTLED_MS 600u

struct floating_ip;

/* `host` is numeric; `interface` as in interface_find. Removes the address if an earlier process has left it here.
 * `on_announced` is called once in each term, FLOATING_SETTLED_MS after the first announcement. The errors name a
 * capability that is missing. */
int floating_ip_new(struct loop *loop, const char *host, const char *interface,
                    void (*on_announced)(void *arg), void *arg, struct floating_ip **out,
                    struct err *err) MUSTCHECK;
/* Removes the address. Run the loop once before floating_ip_free. Both accept NULL. */
void floating_ip_close(struct floating_ip *ip);
void floating_ip_free(struct floating_ip *ip);

/* Add, renew and announce the address from now on. In a new term the announcements begin anew, and the connections
 * in `stranded` are reset (tickle.h). That list may be NULL; the call takes over its reference. */
void floating_ip_hold(struct floating_ip *ip, uint64_t term, struct buf *stranded);
/* Keep it, but let another machine's announcement win. */
void floating_ip_stop_announcing(struct floating_ip *ip);
void floating_ip_release(struct floating_ip *ip);
/* The last attempt to add and announce it has succeeded. */
bool floating_ip_is_up(const struct floating_ip *ip);
/* Returns the address, whose port is 0. It is lent for the life of `ip`. */
const union addr *floating_ip_address(const struct floating_ip *ip);

#endif
