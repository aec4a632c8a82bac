/* topics.c - see topics.h. */
#include "console/api/topics.h"

#include "common/protocol/reserve_time.h"

/* ---- the list ---- */

static const struct list_column columns[] = {
    LIST_COLUMN("inRate", is.in_rate, put_fraction),
    LIST_COLUMN("outRate", is.out_rate, put_fraction),
    LIST_COLUMN("lag", is.lag, put_whole),
    LIST_COLUMN("lagMillis", is.lag_ms, put_whole),
    LIST_COLUMN("groups", readings, put_whole),
    LIST_COLUMN("queues", queues, put_whole),
    LIST_COLUMN("messages", is.messages, put_whole),
    LIST_COLUMN("bytes", bytes, put_whole),
    LIST_COLUMN("diskShare", disk_share, put_fraction),
    LIST_COLUMN("lastMessageAt", is.newest_ms, put_whole),
    {0},
};

static void *next_topic(const struct mirror *m, void *item)
{
    const struct census_topic *t = item;
    return t ? t->hh.next : m->census.topics;
}

/* The size is unknown if a broker group does not tell its part, or if compaction has left gaps in the offsets. */
static double estimated_bytes(const struct census_topic *t, const struct summary *s)
{
    for (const struct share *share = t->shares; share; share = share->next)
        if (share->traits & TRAIT_COMPACTED)
            return UNKNOWN;
    return s->lacks_bytes ? UNKNOWN : s->bytes;
}

static struct list_row row_of(const struct mirror *m, void *item)
{
    static const char *const types[TOPIC_TYPES] = {"normal", "fifo", "delay", "transaction",
                                                   "retry",  "dlq",  "system"};
    const struct census_topic *t = item;
    struct summary s = summary_of_topic(t);
    return (struct list_row){
        item,
        t->name,
        types[t->type],
        s,
        .queues = s.queues,
        .readings = figure_if(s.known || s.readings > 0, s.readings),
        .bytes = estimated_bytes(t, &s),
        .disk_share = m->fleet.log_bytes > 0 ? s.bytes / figure_max(m->fleet.log_bytes, s.bytes) : UNKNOWN};
}

/* They are in the order of their bits. */
static const char *const trait_names[] = {"static", "compacted", "lite", "priority", "mixed", NULL};

static bool has_trait(const struct census_topic *t, uint32_t bit)
{
    for (const struct share *share = t->shares; share; share = share->next)
        if (share->traits >> bit & 1)
            return true;
    return false;
}

static void put_traits(struct jw *w, const struct census_topic *t)
{
    jw_put_array(w, "traits");
    for (uint32_t i = 0; trait_names[i]; i++)
        if (has_trait(t, i))
            jw_cstr(w, trait_names[i]);
    jw_end_array(w);
}

static bool has_wanted_trait(const struct api_request *rq, const void *topic)
{
    bool has_any = false;
    for (uint32_t i = 0; trait_names[i]; i++) {
        if (!has_trait(topic, i))
            continue;
        if (listing_wants(rq, "trait", trait_names[i]))
            return true;
        has_any = true;
    }
    return !has_any && listing_wants(rq, "trait", "none");
}

static void put_retention(struct jw *w, const struct census_topic *t)
{
    struct kept_time least = topic_kept(t);
    if (!put_unless_null(w, "retention", least.by))
        return;
    jw_object(w);
    put_whole(w, "millis", figure_if(least.minutes < RESERVE_FOREVER, (uint64_t)least.minutes * 60000));
    put_text(w, "by", least.by);
    jw_put_bool(w, "differs", least.differs);
    jw_end_object(w);
}

static void on_write(const struct api_request *rq, struct jw *w, const struct list_row *row)
{
    struct census_topic *t = row->item;
    known_want_topic(t);
    if (listing_shows(rq, "type"))
        put_text(w, "type", row->type);
    if (listing_shows(rq, "traits"))
        put_traits(w, t);
    if (listing_shows(rq, "retention"))
        put_retention(w, t);
    if (!listing_shows(rq, "brokers"))
        return;
    jw_put_array(w, "brokers");
    for (const struct share *share = t->shares; share; share = share->next)
        jw_cstr(w, share->source->name);
    jw_end_array(w);
}

const struct listing topics_listing = {"topic", columns, next_topic, row_of, on_write, has_wanted_trait};

void topics_list(struct api_request *rq)
{
    listing_write(rq, reply_json(rq), &topics_listing);
}

void topics_one(struct api_request *rq)
{
    struct census_topic *t = known_topic(rq);
    if (!t)
        return;
    struct jw *w = reply_json(rq);
    jw_object(w);
    listing_put_row(rq, w, &topics_listing, t);
    jw_end_object(w);
}

/* ---- queues ---- */

static void put_locks(struct jw *w, const struct census_topic *t, const struct share *share, uint32_t id)
{
    jw_put_array(w, "locks");
    for (const struct reading *r = LIST_FIRST(&t->readings); r && !share_why(share);
         r = LIST_NEXT(r, of_topic)) {
        const char *holder = census_bookmark(share, census_reader(r, share), id).lock_holder;
        if (!holder)
            continue;
        jw_object(w);
        jw_put_cstr(w, "group", r->group->name);
        jw_put_cstr(w, "client", holder);
        jw_end_object(w);
    }
    jw_end_array(w);
}

/* Brokers have a rate for the topic only. It is shared out by what we have seen come into each queue. */
static double rate_per_message(const struct share *share)
{
    double lately = 0, rate = share_why(share) ? UNKNOWN : share_rate(share, share->rate);
    for (uint32_t i = 0; share->queues && i < share->queue_count; i++)
        lately += (double)share->queues[i].lately;
    return lately > 0 ? rate / lately : rate == 0 ? 0 : UNKNOWN;
}

static void write_queue(struct jw *w, const struct census_topic *t, const struct share *share, uint32_t id,
                        double rate)
{
    struct queue_facts q = share->queues ? share->queues[id] : (struct queue_facts){0};
    bool known = !share_why(share);
    jw_object(w);
    put_text(w, "broker", share->source->name);
    put_whole(w, "queueId", id);
    put_text(w, "why", share_why(share));
    put_whole(w, "minOffset", figure_if(known, q.min));
    put_whole(w, "maxOffset", figure_if(known, q.max));
    put_whole(w, "messages", figure_if(known, q.max - q.min));
    put_fraction(w, "inRate", rate * (double)q.lately);
    put_whole(w, "lastMessageAt", figure_time(known ? q.newest_ms : 0));
    put_locks(w, t, share, id);
    jw_end_object(w);
}

void topics_queues(struct api_request *rq)
{
    const struct census_topic *t = known_topic(rq);
    struct window window;
    if (!t || !known_window(rq, &window))
        return;
    struct jw *w = reply_json(rq);
    known_begin_rows(w, window, summary_of_topic(t).queues);
    int64_t row = 0;
    for (const struct share *share = t->shares; share; share = share->next) {
        double rate = rate_per_message(share);
        for (uint32_t id = 0; id < share->queue_count; id++)
            if (window_has(window, row++))
                write_queue(w, t, share, id, rate);
    }
    known_end_rows(w, known_mirror(rq));
}
