/* catalogue_feed.c - writes the JSON of a batch for a nameserver's cache of the catalogue. */
#include "broker/cluster/registration/catalogue_feed.h"

#include "broker/state/catalogue/holders.h"
#include "common/json/json_put.h"
#include "common/protocol/catalogue_feed.h"

/* A batch ends with the shard in which it reaches so many records. That limits its time on the loop. */
#define BATCH_RECORDS   2048u
#define BATCH_BYTES_MAX (SHARD_BYTES_MAX + (4u << 20))

_Static_assert(ACCOUNT_SHARD <= CATALOGUE_FEED_SHARDS, "a nameserver takes every shard with topics");

static bool is_due(const struct catalogue_feed *feed, const struct catalogue *c, uint32_t id)
{
    return !feed->is_sent[id] || feed->digests[id] != c->shards[id].digest;
}

/* Moves the cursor to a shard that is due. Returns false if there is none. */
static bool find_due(struct catalogue_feed *feed, const struct catalogue *c)
{
    for (uint32_t i = 0; i < ACCOUNT_SHARD && !is_due(feed, c, feed->cursor); i++)
        feed->cursor = (feed->cursor + 1) % ACCOUNT_SHARD;
    return is_due(feed, c, feed->cursor);
}

static void write_topic(struct jw *w, const struct catalogue *c, struct record_span records)
{
    jw_key_str(w, object_name(records.at[0]->object));
    jw_object(w);
    for (uint32_t i = 0; i < c->member_count; i++) {
        struct holding holding = holders_resolve(records, &c->members[i]);
        if (holding.has_topic)
            jw_put_u64(w, c->members[i].name, holding.ordered_queues);
    }
    jw_end_object(w);
}

static void write_shard(struct jw *w, const struct catalogue *c, uint32_t id)
{
    jw_key_int(w, id, true);
    jw_object(w);
    for (struct record_span rest = shard_records(&c->shards[id]); rest.count > 0;) {
        struct record_span records = span_take_object(&rest);
        if (object_kind_of(records.at[0]->object) == KIND_TOPIC)
            write_topic(w, c, records);
    }
    jw_end_object(w);
}

struct buf *catalogue_feed_next(struct catalogue_feed *feed, const struct catalogue *c, int64_t received)
{
    ENSURE(c && feed->cursor < ACCOUNT_SHARD);
    if (received != feed->batch || is_due(feed, c, MEMBER_SHARD)) /* Each topic depends on the members. */
        *feed = (struct catalogue_feed){.batch = feed->batch, .cursor = MEMBER_SHARD};
    if (!find_due(feed, c))
        return NULL;
    struct bld body = bld_of(BATCH_BYTES_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    jw_put_object(&w, "members");
    for (uint32_t i = 0; i < c->member_count; i++)
        jw_put_cstr(&w, c->members[i].name, retirement_phase_name(c->members[i].phase));
    jw_end_object(&w);
    jw_put_object(&w, "zones");
    for (uint32_t i = 0; i < c->member_count; i++)
        if (c->members[i].zone[0] != '\0')
            jw_put_cstr(&w, c->members[i].name, c->members[i].zone);
    jw_end_object(&w);
    jw_put_object(&w, "shards");
    for (uint32_t records = 0; records < BATCH_RECORDS && find_due(feed, c);) {
        write_shard(&w, c, feed->cursor);
        records += c->shards[feed->cursor].count;
        feed->is_sent[feed->cursor] = true;
        feed->digests[feed->cursor] = c->shards[feed->cursor].digest;
    }
    jw_end_object(&w);
    jw_put_bool(&w, "more", find_due(feed, c));
    jw_end_object(&w);
    feed->batch++;
    return bld_take(&body);
}
