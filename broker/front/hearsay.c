/* hearsay.c - see hearsay.h. */
#include "broker/front/hearsay.h"

#include "broker/front/afar.h"
#include "common/mem.h"
#include "common/table.h"

#define KEEP_MS     2000u /* clients repeat a refused pull after 3 s, and then the others are asked anew */
#define GROUPS_MAX  1024u
#define WAITING_MAX 8192u /* pulls, of all groups */

struct report {
    struct hearsay *all;
    char group[GROUP_NAME_MAX + 1];
    struct clients *afar; /* NULL: the others are being asked */
    struct pending **waiting;
    uint32_t count, cap;
    struct timer expiry;
    UT_hash_handle hh;
};

struct hearsay {
    const struct front *f;
    struct report *reports;
    uint32_t waiting;
};

static void report_free(void *arg)
{
    struct report *r = arg;
    HASH_DEL(r->all->reports, r);
    timer_release(&r->expiry);
    clients_free(r->afar);
    free(r->waiting);
    free(r);
}

static void on_found(void *ctx, struct clients *afar)
{
    struct report *r = ctx;
    r->afar = afar;
    r->all->waiting -= r->count;
    for (uint32_t i = 0; i < r->count; i++)
        gate_again(r->waiting[i]);
    timer_start(&r->expiry, KEEP_MS);
}

static struct report *report_new(struct hearsay *h, struct str group)
{
    struct report *r = mem_new(1, sizeof *r);
    r->all = h;
    ENSURE(str_copy(group, r->group, sizeof r->group));
    timer_init(&r->expiry, h->f->loop, report_free, r);
    HASH_ADD_KEYPTR(hh, h->reports, r->group, group.len, r);
    afar_find(h->f, group, on_found, r);
    return r;
}

int hearsay_find(struct hearsay *h, const struct request *req, const struct group *group,
                 const struct client_group **out)
{
    struct str name = str_of(group->name);
    struct report *r;
    HASH_FIND(hh, h->reports, name.p, name.len, r);
    if (!r && HASH_COUNT(h->reports) < GROUPS_MAX)
        r = report_new(h, name);
    if (r && r->afar) {
        *out = clients_group(r->afar, CLIENT_CONSUMER, name);
        return *out ? 0 : ERR_NOT_FOUND;
    }
    if (!r || h->waiting == WAITING_MAX)
        return ERR_BUSY;
    r->waiting = mem_grow(r->waiting, r->count, &r->cap, sizeof r->waiting[0]);
    r->waiting[r->count++] = gate_keep(req);
    h->waiting++;
    return ERR_AGAIN;
}

struct hearsay *hearsay_new(const struct front *f)
{
    struct hearsay *h = mem_new(1, sizeof *h);
    h->f = f;
    return h;
}

void hearsay_free(struct hearsay *h)
{
    struct report *r, *next;
    HASH_ITER(hh, h->reports, r, next) {
        report_free(r);
    }
    free(h);
}
