/* addr.c - see addr.h. */
#include "common/net/addr.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <string.h>

bool addr_numeric(const char *host, uint16_t port, union addr *out)
{
    *out = (union addr){.v4 = {.sin_family = AF_INET, .sin_port = htons(port)}};
    if (!host || inet_pton(AF_INET, host, &out->v4.sin_addr) == 1)
        return true;
    *out = (union addr){.v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)}};
    return inet_pton(AF_INET6, host, &out->v6.sin6_addr) == 1;
}

union addr addr_of_v6(const void *ip, uint16_t port)
{
    union addr a = {.v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)}};
    memcpy(&a.v6.sin6_addr, ip, sizeof a.v6.sin6_addr);
    return a;
}

static bool is_v6(const union addr *a)
{
    return a->any.sa_family == AF_INET6;
}

socklen_t addr_len(const union addr *a)
{
    return is_v6(a) ? sizeof a->v6 : sizeof a->v4;
}

uint16_t addr_port(const union addr *a)
{
    return ntohs(is_v6(a) ? a->v6.sin6_port : a->v4.sin_port);
}

bool addr_same(const union addr *a, const union addr *b)
{
    if (a->any.sa_family != b->any.sa_family || addr_port(a) != addr_port(b))
        return false;
    return is_v6(a) ? memcmp(&a->v6.sin6_addr, &b->v6.sin6_addr, sizeof a->v6.sin6_addr) == 0
                    : a->v4.sin_addr.s_addr == b->v4.sin_addr.s_addr;
}

void addr_unmap(union addr *a)
{
    if (!is_v6(a) || !IN6_IS_ADDR_V4MAPPED(&a->v6.sin6_addr))
        return;
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = a->v6.sin6_port};
    memcpy(&v4.sin_addr, &a->v6.sin6_addr.s6_addr[12], sizeof v4.sin_addr);
    a->v4 = v4;
}

bool addr_is_loopback(const char *host)
{
    union addr a;
    if (!addr_numeric(host, 0, &a))
        return strcmp(host, "localhost") == 0;
    addr_unmap(&a);
    return a.any.sa_family == AF_INET ? ntohl(a.v4.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET
                                      : IN6_IS_ADDR_LOOPBACK(&a.v6.sin6_addr);
}

struct sockaddr_in addr_v4(const union addr *a)
{
    return is_v6(a) ? (struct sockaddr_in){.sin_family = AF_INET, .sin_port = a->v6.sin6_port} : a->v4;
}

void addr_text(const union addr *a, char text[ADDR_TEXT_MAX])
{
    char host[INET6_ADDRSTRLEN];
    const void *ip = is_v6(a) ? (const void *)&a->v6.sin6_addr : &a->v4.sin_addr;
    ENSURE(inet_ntop(is_v6(a) ? AF_INET6 : AF_INET, ip, host, sizeof host));
    addr_join(host, addr_port(a), text, ADDR_TEXT_MAX);
}

static bool is_v6_text(const char *host)
{
    struct in6_addr ip;
    return inet_pton(AF_INET6, host, &ip) == 1;
}

int addr_split(struct str text, char *host, size_t host_size, uint16_t *port)
{
    const char *colon = text.len > 0 ? memrchr(text.p, ':', text.len) : NULL;
    if (!colon || colon == text.p)
        return ERR_INVALID;
    struct str name = {text.p, (size_t)(colon - text.p)};
    int64_t number;
    if (!str_to_i64((struct str){colon + 1, text.len - name.len - 1}, &number) || number < 1 ||
        number > UINT16_MAX)
        return ERR_INVALID;
    bool bracketed = name.len > 2 && name.p[0] == '[' && name.p[name.len - 1] == ']';
    if (bracketed)
        name = (struct str){name.p + 1, name.len - 2};
    if (!str_copy(name, host, host_size) || (bracketed ? !is_v6_text(host) : strpbrk(host, ":[]") != NULL))
        return ERR_INVALID;
    *port = (uint16_t)number;
    return 0;
}

bool addr_host(struct str text, char host[ADDR_HOST_MAX])
{
    static const char name_chars[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    bool bracketed = text.len > 2 && text.p[0] == '[' && text.p[text.len - 1] == ']';
    if (text.len == 0 ||
        !str_copy(bracketed ? (struct str){text.p + 1, text.len - 2} : text, host, ADDR_HOST_MAX))
        return false;
    if (bracketed || strchr(host, ':'))
        return is_v6_text(host);
    struct in_addr ip;
    if (host[strspn(host, "0123456789.")] == '\0')
        return inet_pton(AF_INET, host, &ip) == 1;
    return host[strspn(host, name_chars)] == '\0' && host[0] != '.' && host[0] != '-' && !strstr(host, "..");
}

void addr_join(const char *host, uint16_t port, char *text, size_t size)
{
    snprintf(text, size, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port);
}

bool addresses_next_word(const char **text, struct str *word)
{
    static const char between[] = ";, \t\r\n";
    if (!*text)
        return false;
    word->p = *text + strspn(*text, between);
    word->len = strcspn(word->p, between);
    *text = word->p + word->len;
    return word->len > 0;
}

bool addresses_have(const struct addresses *list, const char *address)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (strcmp(list->at[i], address) == 0)
            return true;
    return false;
}

int addresses_add(struct addresses *list, struct str address, struct err *err)
{
    char host[ADDR_HOST_MAX], text[sizeof list->at[0]];
    uint16_t port;
    if (addr_split(address, host, sizeof host, &port) != 0 || strchr(host, '/') ||
        !str_copy(address, text, sizeof text))
        return err_set(err, ERR_INVALID, "\"%.*s\" is not an address (host:port)", (int)address.len,
                       address.p);
    if (addresses_have(list, text))
        return 0;
    if (list->count == ADDRESSES_MAX)
        return err_set(err, ERR_TOO_LARGE, "more than %u addresses", ADDRESSES_MAX);
    strcpy(list->at[list->count++], text);
    return 0;
}

int addresses_parse(const char *text, struct addresses *out, struct err *err)
{
    int rc = 0;
    out->count = 0;
    const char *rest = text;
    for (struct str word; rc == 0 && addresses_next_word(&rest, &word);)
        rc = addresses_add(out, word, err);
    return rc != 0 || out->count > 0 ? rc : err_set(err, ERR_INVALID, "no address in \"%s\"", text);
}

bool addr_list_next(struct str *list, struct str *name, struct str *address)
{
    while (list->len > 0 && *list->p == ';')
        *list = (struct str){list->p + 1, list->len - 1};
    if (list->len == 0)
        return false;
    const char *end = memchr(list->p, ';', list->len);
    struct str item = {list->p, end ? (size_t)(end - list->p) : list->len};
    *list = (struct str){item.p + item.len, list->len - item.len};
    name->p = item.p;
    name->len = 0;
    while (name->len < item.len && isalnum((unsigned char)item.p[name->len]))
        name->len++;
    bool named = name->len > 0 && name->len < item.len && item.p[name->len] == '-';
    if (!named)
        name->len = 0;
    *address = named ? (struct str){item.p + name->len + 1, item.len - name->len - 1} : item;
    return true;
}

int addr_list_check(struct str list, struct err *err)
{
    struct str rest = list, name, address;
    for (uint32_t count = 1; addr_list_next(&rest, &name, &address); count++) {
        char host[ADDR_HOST_MAX];
        uint16_t port;
        int shown = address.len < 80 ? (int)address.len : 80;
        if (count > ADDR_LIST_MAX)
            return err_set(err, ERR_INVALID, "more than %u addresses", ADDR_LIST_MAX);
        if (name.len == 0 || addr_split(address, host, sizeof host, &port) != 0)
            return err_set(err, ERR_INVALID, "\"%.*s\" is not of the form name-host:port", shown, address.p);
        if (addr_list_find(list, name).p != address.p)
            return err_set(err, ERR_INVALID, "\"%.*s\" has the name of another address", shown, address.p);
    }
    return 0;
}

struct str addr_list_find(struct str list, struct str wanted)
{
    struct str name, address;
    while (addr_list_next(&list, &name, &address)) {
        if (name.len > 0 && str_eq(name, wanted))
            return address;
    }
    return (struct str){NULL, 0};
}
