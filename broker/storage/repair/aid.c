/* aid.c - see aid.h. */
#include "broker/storage/repair/aid.h"

#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/replica/damage.h"
#include "broker/state/scrub.h"
#include "common/base/mem.h"
#include "dledger/node.h"
#include "dledger/store/scrub.h"

#define READS_MAX       8u
#define STOP_TIMEOUTS   2u    /* election time-outs that a replica may take to stop */
#define LAG_ENTRIES_MAX 4096u /* of one that is to stand in: sends wait until it has caught up */

/* ---- copies ---- */

struct reading {
    struct aid *aid;
    uint64_t ticket;
};

static void end_reading(struct reading *r, int err, struct buf *data)
{
    const struct dl_transport *t = r->aid->front->transport;
    t->fetch_reply(t->impl, r->ticket, err, data);
    r->aid->reads--;
    free(r);
}

static void on_records(void *arg, int err, struct buf *records, dl_index_t first, dl_index_t last)
{
    (void)first, (void)last;
    end_reading(arg, err, records);
}

static void on_block(void *arg, int err, struct buf *block)
{
    end_reading(arg, err, block ? buf_ref(block) : NULL);
}

static int start_reading(struct reading *r, const struct dl_fetch *fetch)
{
    const struct front *f = r->aid->front;
    if (fetch->what == DL_FETCH_RECORDS)
        return dl_store_load(f->store, fetch->entry, DL_SCRUB_PIECE_BYTES, on_records, r);
    if (fetch->what != DL_FETCH_BLOCK)
        return ERR_UNSUPPORTED;
    struct block_name name = {(uint32_t)fetch->entry, fetch->file, (uint32_t)fetch->offset};
    return state_scrub_block(f->state, name, (struct str){0}, on_block, r);
}

/* ---- permission to stop, or to drop the log ---- */

/* Do we, and voters other than `without` that have answered after that time and lack at most `lag` entries, make a
 * majority? */
static bool has_majority(const struct front *f, dl_peer_t without, uint64_t after_ms, uint32_t lag)
{
    const struct dl_members *members = f->members;
    uint32_t voters = 0, healthy = 0;
    for (uint32_t i = 0; i < members->count; i++) {
        dl_peer_t id = members->id[i];
        struct dl_peer_view v;
        if (!members->voter[i])
            continue;
        voters++;
        healthy += id == f->self || (id != without && f->transport->is_up(f->transport->impl, id) &&
                                     dl_node_peer_view(f->node, id, &v) && v.joined && !v.comparing &&
                                     v.last_ack_ms > after_ms && v.match + lag >= state_applied(f->state));
    }
    return healthy > voters / 2;
}

/* If two replicas asked together, each would count in the majority that lets the other go. So one at a time may stop;
 * and for one that has stopped, only those count that have answered since it fell silent. A leader with damage of its
 * own lets nobody go: the other's files may hold the only good copy. */
static bool can_do_without(struct aid *aid, dl_peer_t peer, bool has_stopped)
{
    const struct front *f = aid->front;
    uint64_t now_ms = loop_now_ms(f->loop), after_ms = now_ms - (uint64_t)f->settings->election_min_ms;
    struct dl_peer_view v;
    if (!dl_node_can_read(f->node) || damage_now(aid->damage) || !dl_node_peer_view(f->node, peer, &v))
        return false;
    if (has_stopped)
        return has_majority(f, peer, v.last_ack_ms > after_ms ? v.last_ack_ms : after_ms, 0);
    if ((aid->stopping != peer && now_ms < aid->stopping_until_ms) ||
        !has_majority(f, peer, after_ms, LAG_ENTRIES_MAX))
        return false;
    aid->stopping = peer;
    aid->stopping_until_ms = now_ms + STOP_TIMEOUTS * (uint64_t)f->settings->election_max_ms;
    return true;
}

void aid_on_fetch(struct aid *aid, uint64_t ticket, const struct dl_fetch *fetch)
{
    const struct dl_transport *t = aid->front->transport;
    if (fetch->what == DL_FETCH_MAY_STOP || fetch->what == DL_FETCH_MAY_DROP_LOG) {
        bool yes = can_do_without(aid, fetch->from, fetch->what == DL_FETCH_MAY_DROP_LOG);
        t->fetch_reply(t->impl, ticket, yes ? 0 : ERR_AGAIN, yes ? buf_copy("y", 1) : NULL);
        return;
    }
    struct reading *r = mem_new(1, sizeof *r);
    *r = (struct reading){aid, ticket};
    int rc = ++aid->reads > READS_MAX ? ERR_BUSY : start_reading(r, fetch);
    if (rc != 0)
        end_reading(r, rc, NULL);
}
