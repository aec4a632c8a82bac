/* tally.c - finds the row in which a send or a delivery counts. See tally.h. */
#include "client/telemetry/tally.h"

#include "client/message/message.h"
#include "client/state/consumer.h"
#include "client/telemetry/tally_table.h"
#include "common/protocol/codes.h"

/* ---- producers ---- */

/* A batch that mqspool forwards may lack ids. The broker makes them then, and the audit would look in another bin. */
static bool has_ids(const struct send_fields *f, struct str body)
{
    struct str properties, member;
    for (struct rd left = rd_of(body.p, body.len); f->batch && batch_next(&left, &properties, &member);)
        if (message_property(properties, PROP_UNIQ_KEY).len == 0)
            return false;
    return true;
}

/* What goes to a retry topic is no new message, and the broker may store it in another topic. */
void tally_mark(const struct lmq_client *c, struct send_fields *f, struct str body)
{
    if (c->tallies && f->reconsume_times == 0 && !str_starts(f->topic, RETRY_PREFIX) && has_ids(f, body))
        f->sys_flag |= SYS_COUNTED;
}

static void add_sent(const struct lmq_client *c, const struct send_fields *f, struct str properties,
                     enum tally_count what)
{
    struct tally_subject about = {.topic = f->topic,
                                  .minute = (int64_t)(f->born_ms / TALLY_MINUTE_MS),
                                  .bin = tally_bin(message_property(properties, PROP_UNIQ_KEY))};
    tally_table_add(c->tallies, &about, what);
}

void tally_sent(const struct lmq_client *c, const struct send_fields *f, struct str body,
                enum tally_count what)
{
    if (!c->tallies || !(f->sys_flag & SYS_COUNTED))
        return;
    if (!f->batch) {
        add_sent(c, f, f->properties, what);
        return;
    }
    struct str properties, member;
    for (struct rd left = rd_of(body.p, body.len); batch_next(&left, &properties, &member);)
        add_sent(c, f, properties, what);
}

/* ---- consumers ---- */

/* Subscriptions do not change once the consumer has started, so any thread may read them. */
static struct str tags_of(const struct lmq_consumer *c, const char *topic)
{
    const struct subscription *s;
    TAILQ_FOREACH(s, &c->subscriptions, link)
        if (!s->sql && strcmp(s->topic, topic) == 0 && strlen(s->expression) <= TALLY_NAME_MAX)
            return str_of(s->expression);
    return STR("");
}

/* Broadcasts are left out, because they move no offset at a broker. */
void tally_received(const struct lmq_consumer *c, const struct item *i, enum tally_count what)
{
    if (!c->client->tallies || c->model == LMQ_BROADCASTING)
        return;
    const struct lmq_message *m = i->message; /* of a retry: with its first topic and born time */
    struct tally_subject about = {.topic = str_of(m->topic),
                                  .minute = m->born_ms / TALLY_MINUTE_MS,
                                  .group = str_of(c->group),
                                  .tags = tags_of(c, m->topic)};
    tally_table_add(c->client->tallies, &about, what);
}
