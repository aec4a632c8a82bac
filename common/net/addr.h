/*
 * addr.h - addresses of IPv4 and IPv6 with a port, and their text: "10.0.0.1:9876", "[::1]:9876", "broker-a:10911".
 * No I/O; names are looked up by resolve.h. Any thread.
 */
#ifndef COMMON_ADDR_H
#define COMMON_ADDR_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/base/bytes.h"
#include "common/base/err.h"

#define ADDR_TEXT_MAX 56u  /* of a numeric one, with its NUL */
#define ADDR_HOST_MAX 256u /* of a name, with its NUL */

union addr {
    struct sockaddr any; /* its sa_family says which of the others holds */
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/* From a numeric host, without brackets; NULL: all addresses of IPv4. False when `host` is a name. */
bool addr_numeric(const char *host, uint16_t port, union addr *out);
union addr addr_of_v6(const void *ip, uint16_t port); /* From the 16 bytes of an IPv6 address. */
socklen_t addr_len(const union addr *a);
uint16_t addr_port(const union addr *a);
bool addr_same(const union addr *a, const union addr *b);
/* Whether only this machine can reach a listener on `host`. Not so for NULL, nor for any name but "localhost". */
bool addr_is_loopback(const char *host);
/* A listener for both kinds sees IPv4 peers as ::ffff:10.0.0.1: make them IPv4 again. */
void addr_unmap(union addr *a);
/* For whoever knows IPv4 only: an IPv6 address becomes 0.0.0.0, with its port. */
struct sockaddr_in addr_v4(const union addr *a);
void addr_text(const union addr *a, char text[ADDR_TEXT_MAX]);

/* Take "host:port" or "[IPv6]:port" apart; host_size includes the final NUL. ERR_INVALID when `text` is something
 * else. */
int addr_split(struct str text, char *host, size_t host_size, uint16_t *port) MUSTCHECK;
/* Copies a host without a port: an IPv4 address, a name, or an IPv6 address, whose brackets are dropped. Returns false
 * for anything else, such as "10.0.0.256" or "10.0.0.1:10911". */
bool addr_host(struct str text, char host[ADDR_HOST_MAX]);
/* The reverse of addr_split: puts an IPv6 host into brackets. Cut when it does not fit. */
void addr_join(const char *host, uint16_t port, char *text, size_t size);

/* ---- several addresses: "10.0.0.1:9876;ns-b:9876" ---- */

#define ADDRESSES_MAX      64u
#define ADDRESSES_TEXT_MAX 280u /* of each, with its NUL */

struct addresses {
    uint32_t count;
    char at[ADDRESSES_MAX][ADDRESSES_TEXT_MAX];
};

/* Takes the first word off *text, which may be NULL. Semicolons, commas and blanks separate. False: none is left. */
bool addresses_next_word(const char **text, struct str *word);
bool addresses_have(const struct addresses *list, const char *address);
/* Unless it is there already. ERR_INVALID: it is no address. ERR_TOO_LARGE: the list is full. */
int addresses_add(struct addresses *list, struct str address, struct err *err) MUSTCHECK;
/* All words of a text. The same errors, and ERR_INVALID when there is no word. */
int addresses_parse(const char *text, struct addresses *out, struct err *err) MUSTCHECK;

/* ---- several addresses, each with a name: "outside-mq.example.com:9877;vpn-10.0.0.5:9877" ---- */

#define ADDR_LIST_MAX 8u

/* Takes the first one off the list. False when none is left. */
bool addr_list_next(struct str *list, struct str *name, struct str *address);
/* ERR_INVALID: not of this form, a name that is there twice or has more than letters and digits, or more than
 * ADDR_LIST_MAX. */
int addr_list_check(struct str list, struct err *err) MUSTCHECK;
/* The address with this name, lent; empty when there is none. */
struct str addr_list_find(struct str list, struct str name);

#endif
