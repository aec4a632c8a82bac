/* lines.c - see lines.h. */
#include "common/rpc/lines.h"

#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/net/addr.h"

/* Longer than any request waits: a machine that is switched off is to end in ERR_TIMEOUT, not in ERR_CLOSED. */
#define CONNECT_MS 5000u

struct line {
    UT_hash_handle hh;
    struct caller *caller;
    uint64_t used_ms;
    char address[];
};

static struct line *find(const struct lines *l, struct str address)
{
    struct line *line = NULL;
    if (address.len > 0)
        HASH_FIND(hh, l->by_address, address.p, address.len, line);
    return line;
}

static int add(struct lines *l, struct str address, struct line **out)
{
    char host[ADDR_HOST_MAX];
    uint16_t port;
    if (address.len == 0 || addr_split(address, host, sizeof host, &port) != 0)
        return ERR_INVALID;
    if (HASH_COUNT(l->by_address) >= LINES_MAX)
        return ERR_BUSY;
    struct line *line = mem_new(1, sizeof *line + address.len);
    memcpy(line->address, address.p, address.len);
    line->caller = caller_new(l->loop, host, port, CONNECT_MS, NULL, NULL);
    HASH_ADD_KEYPTR(hh, l->by_address, line->address, address.len, line);
    *out = line;
    return 0;
}

void lines_send(struct lines *l, struct str address, struct remoting_out *out, struct str body,
                uint32_t timeout_ms, caller_fn fn, void *arg)
{
    struct line *line = find(l, address);
    int rc = line ? 0 : add(l, address, &line);
    if (rc != 0) {
        fn(arg, rc, NULL);
        return;
    }
    line->used_ms = loop_now_ms(l->loop);
    cluster_key_seal(l->key, out, body);
    caller_send(line->caller, out, body.p, body.len, timeout_ms, fn, arg);
}

bool lines_is_busy(const struct lines *l, struct str address)
{
    const struct line *line = find(l, address);
    return line && caller_pending(line->caller) > 0;
}

void lines_close_older(struct lines *l, uint64_t used_ms)
{
    struct line *line, *next;
    HASH_ITER(hh, l->by_address, line, next) {
        if (line->used_ms >= used_ms)
            continue;
        HASH_DEL(l->by_address, line);
        caller_free(line->caller);
        free(line);
    }
}
