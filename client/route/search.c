/* search.c - see search.h. */
#include "client/route/search.h"

#include "common/base/cut.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

void search_turn_to(struct search *s, const char *broker)
{
    s->group = (struct search_group){.name = broker, .before = INT64_MAX};
}

bool search_request(struct search *s, struct remoting_out *out)
{
    const struct search_group *g = &s->group;
    if (g->before <= 0)
        return false;
    if (g->hits >= s->max || g->pages >= SEARCH_PAGES_MAX || g->bytes >= SEARCH_BYTES_MAX) {
        s->more = true;
        return false;
    }
    remoting_request(out, REMOTING_BINARY, QUERY_MESSAGE, 0, false);
    remoting_put_str(out, "topic", str_of(s->topic));
    remoting_put_str(out, "key", str_of(s->key));
    remoting_put_i64(out, "maxNum", s->max - g->hits);
    remoting_put_i64(out, "beginTimestamp", s->begin_ms);
    remoting_put_i64(out, "endTimestamp", s->end_ms);
    remoting_put_bool(out, FIELD_UNIQUE_KEY, s->unique);
    remoting_put_i64(out, FIELD_BEFORE, g->before);
    return true;
}

static bool has_word(struct str words, const char *word)
{
    while (words.len > 0)
        if (str_is(str_cut(&words, ' '), word))
            return true;
    return false;
}

bool search_has_key(const struct stored *m, const char *key, bool unique)
{
    return str_is(message_property(m->properties, PROP_UNIQ_KEY), key) ||
           (!unique && has_word(message_property(m->properties, "KEYS"), key));
}

/* RocketMQ's brokers compare only hashes, and times only by the second. */
static bool matches(const struct search *s, const struct stored *m)
{
    return search_has_key(m, s->key, s->unique) && str_is(m->topic, s->topic) && m->store_ms >= s->begin_ms &&
           m->store_ms <= s->end_ms;
}

int search_take(struct search *s, struct buf *body, int64_t before, struct err *err)
{
    struct search_group *g = &s->group;
    struct rd left = body ? rd_of(body->data, body->len) : rd_of("", 0);
    /* Else the same page would be asked for again, and one payment would look as if it were stored many times. */
    if (rd_left(&left) > 0 && before >= g->before)
        return err_set(err, ERR_MALFORMED, "the search at %s does not move on to older messages", g->name);
    g->before = before;
    g->pages++;
    g->bytes += (uint32_t)rd_left(&left);
    while (rd_left(&left) > 0) {
        struct search_hit hit = {0};
        int rc = stored_next(&left, &hit.m, err);
        if (rc != 0)
            return rc;
        if (!matches(s, &hit.m))
            continue;
        if (s->places_only)
            hit.m = (struct stored){.store_ms = hit.m.store_ms, .physical_offset = hit.m.physical_offset};
        else
            hit.bytes = buf_ref(body);
        (void)str_copy(str_of(g->name), hit.broker, sizeof hit.broker);
        s->hits = mem_grow(s->hits, s->count, &s->cap, sizeof *s->hits);
        s->hits[s->count++] = hit;
        g->hits++;
    }
    return 0;
}

static int by_age(const void *left, const void *right)
{
    const struct search_hit *a = left, *b = right;
    if (a->m.store_ms != b->m.store_ms)
        return a->m.store_ms < b->m.store_ms ? -1 : 1;
    return (a->m.physical_offset > b->m.physical_offset) - (a->m.physical_offset < b->m.physical_offset);
}

void search_sort(struct search *s)
{
    if (s->count > 1)
        qsort(s->hits, s->count, sizeof *s->hits, by_age);
    if (s->count <= s->max)
        return;
    uint32_t surplus = s->count - s->max;
    for (uint32_t i = 0; i < surplus; i++)
        buf_unref(s->hits[i].bytes);
    memmove(s->hits, s->hits + surplus, s->max * sizeof *s->hits);
    s->count = s->max;
    s->more = true;
}

void search_release(struct search *s)
{
    for (uint32_t i = 0; i < s->count; i++)
        buf_unref(s->hits[i].bytes);
    free(s->hits);
    s->hits = NULL;
    s->count = s->cap = 0;
}
