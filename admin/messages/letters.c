/* letters.c - asks brokers for the states of dead letters; see letters.h. */
#include "admin/messages/letters.h"

#include <stdio.h>
#include <sys/param.h>

#include "admin/owed.h"

const char *letter_state_name(enum letter_state state)
{
    return state == LETTER_WAITING ? "waiting" : state == LETTER_RESENT ? "resent" : "discarded";
}

int letters_name(struct letters *l, struct site site, const char *group, struct err *err)
{
    *l = (struct letters){.scan.site = site};
    if (strlen(RETRY_PREFIX) + strlen(group) >= SITE_TOPIC_MAX)
        return err_set(err, ERR_INVALID, "no consumer group has a name of %zu bytes", strlen(group));
    snprintf(l->topic, sizeof l->topic, "%s%s", DLQ_PREFIX, group);
    snprintf(l->retries, sizeof l->retries, "%s%s", RETRY_PREFIX, group);
    return 0;
}

int letters_open(struct letters *l, struct site site, const char *group, struct scan_filter filter,
                 struct err *err)
{
    filter.topic = l->topic;
    int rc = letters_name(l, site, group, err);
    rc = rc != 0 ? rc : scan_open(&l->scan, site, &filter, err);
    return rc == ERR_NO_ROUTE
               ? err_set(err, ERR_NOT_FOUND, "group %s has no dead letters: %s", group, err->text)
               : rc;
}

static int load_bookmark(struct letters *l, const struct scan_queue *q, struct err *err)
{
    struct remoting_out request;
    int64_t bookmark = 0;
    wire_about_queue(&request, QUERY_CONSUMER_OFFSET, TOOLS_GROUP, l->topic, q->id);
    int rc = site_ask_offset(l->scan.site, q->broker, &request, &bookmark, err);
    bookmark = MIN(MAX(bookmark, 0), q->max);
    l->uses_bookmark = true;
    l->waiting = q->max - MAX(bookmark, q->min);
    l->ranges[0] = (struct letter_range){0, bookmark, 0, LETTER_RESENT};
    l->ranges[1] = (struct letter_range){bookmark, INT64_MAX, 0, LETTER_WAITING};
    l->range_count = 2;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int read_ranges(struct letters *l, const struct answer *answer, int64_t from, struct err *err)
{
    struct str body = answer_body(answer);
    struct rd left = rd_of(body.p, body.len);
    l->uses_bookmark = answer_i64(answer, "level", 0) < OWED_LEVEL;
    l->waiting = answer_i64(answer, FIELD_WAITING, 0);
    for (l->range_count = 0; l->range_count < LETTER_RANGES_MAX && rd_left(&left) > 0; l->range_count++) {
        int64_t end = (int64_t)rd_be64(&left);
        int64_t at_ms = (int64_t)rd_be64(&left);
        uint8_t state = rd_u8(&left);
        if (left.bad || end <= from || state > LETTER_DISCARDED)
            return err_set(err, ERR_MALFORMED, "the broker's list of the states of %s is malformed",
                           l->topic);
        l->ranges[l->range_count] = (struct letter_range){from, end, at_ms, state};
        from = end;
    }
    return 0;
}

/* The answer begins before the offset, for those who read backwards. It cannot end before it. */
static int load(struct letters *l, const struct scan_queue *q, int64_t offset, struct err *err)
{
    int64_t from = MAX(offset - LETTER_RANGES_MAX / 2, 0);
    struct remoting_out request;
    struct answer answer;
    wire_about_queue(&request, LETTER_STATES, l->topic + strlen(DLQ_PREFIX), l->topic, q->id);
    remoting_put_i64(&request, "offset", from);
    l->known_queue = NULL;
    int rc = site_ask_group(l->scan.site, q->broker, &request, STR(""), &answer, err);
    l->is_foreign = rc == ERR_UNSUPPORTED;
    if (rc == 0) {
        rc = read_ranges(l, &answer, from, err);
        answer_release(&answer);
    } else if (l->is_foreign) {
        rc = load_bookmark(l, q, err);
    }
    l->known_queue = rc == 0 ? q : NULL;
    return rc;
}

static const struct letter_range *find(const struct letters *l, const struct scan_queue *q, int64_t offset)
{
    uint32_t low = 0, high = l->known_queue == q ? l->range_count : 0;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (offset < l->ranges[middle].first)
            high = middle;
        else if (offset >= l->ranges[middle].end)
            low = middle + 1;
        else
            return &l->ranges[middle];
    }
    return NULL;
}

int letters_state_at(struct letters *l, const struct scan_queue *q, int64_t offset, struct letter_range *out,
                     struct err *err)
{
    const struct letter_range *range = find(l, q, offset);
    int rc = range ? 0 : load(l, q, offset, err);
    if (rc != 0)
        return rc;
    range = range ? range : find(l, q, offset);
    if (!range)
        return err_set(err, ERR_MALFORMED, "%s does not tell the state of a dead letter", q->broker->name);
    *out = *range;
    return 0;
}

int letters_count_waiting(struct letters *l, const struct scan_queue *q, int64_t *count, struct err *err)
{
    int rc = l->known_queue == q ? 0 : load(l, q, q->min, err);
    *count = rc == 0 ? l->waiting : 0;
    return rc;
}

int letters_move_bookmark(const struct letters *l, const struct scan_queue *q, int64_t offset,
                          struct err *err)
{
    struct remoting_out request;
    wire_about_queue(&request, UPDATE_CONSUMER_OFFSET, TOOLS_GROUP, l->topic, q->id);
    remoting_put_i64(&request, "commitOffset", offset);
    return site_ask_group(l->scan.site, q->broker, &request, STR(""), NULL, err);
}
