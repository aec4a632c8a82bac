/* transactions.c - see transactions.h. */
#include "broker/messaging/transaction/transactions.h"

#include <sys/param.h>

#include "broker/messaging/transaction/elsewhere.h"
#include "broker/messaging/transaction/questions.h"
#include "broker/messaging/transaction/recipients.h"
#include "broker/pipeline/clients/push.h"
#include "broker/pipeline/message/parking.h"
#include "broker/state/migration/migration.h"
#include "broker/state/tables/given_up.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/protocol/codes.h"
#include "proto/command.pb-c.h"

#define IMMUNITY_MAX_S          (365ll * 86400) /* a sender may put off the first question by so much */
#define ABSENT_MAX_MS           600000u /* the longest pause while no producer of the group is connected */
#define GROWN_MAX_MS            600000u /* Pauses between check-backs grow up to this. */
#define RARE_CHECKS             450u /* After so many check-backs, or about three days, they become rare. */
#define RARE_MS                 3600000u /* It is their pause then, which bounds the load of those never answered. */
#define DELETED_TOPIC_CHECKS_MS (3ull * 86400000) /* Check-backs go on so long if the topic was deleted. */
#define NEW_TERM_MS             60000u /* RocketMQ's clients ask for routes, and send heartbeats, every 30 s */
#define NEW_TERM_WAIT           5000u  /* ms */

struct buf *half_end_pack(const struct front *f, const struct half *h, enum half_outcome outcome,
                          const struct message *m, uint64_t due_ms)
{
    Ledgermq__Command__HalfEnd end = LEDGERMQ__COMMAND__HALF_END__INIT;
    uint8_t *room;
    end.position = h->position;
    end.queue_offset = h->queue_offset;
    end.outcome = outcome;
    end.due_ms = due_ms;
    struct buf *b = propose_pack_carrying(f->proposals, &end.base, m ? message_size(m) : 0, &room);
    if (m)
        message_encode(m, room);
    return b;
}

uint64_t check_first_ms(const struct front *f, struct str properties, uint64_t now_ms)
{
    int64_t seconds;
    if (str_to_i64(message_property(properties, "CHECK_IMMUNITY_TIME_IN_SECONDS"), &seconds) && seconds >= 0)
        return now_ms + (uint64_t)(seconds < IMMUNITY_MAX_S ? seconds : IMMUNITY_MAX_S) * 1000;
    return now_ms + (uint64_t)f->settings->check_first_ms;
}

void checks_follow_term(struct checks *c, dl_term_t term, uint64_t now_ms)
{
    if (c->term != term)
        c->term_began_ms = now_ms;
    c->term = term;
}

/* After so many checks. A pause that grows is twice the configured one, then three times, and so on. */
static uint64_t pause_ms(const struct transactions *transactions, uint32_t checks)
{
    const struct settings *s = transactions->f->settings;
    const struct delay_levels *levels = transactions->check_pauses;
    uint64_t ms =
        levels->count == 0 ? (uint64_t)s->check_interval_ms : levels->ms[MIN(checks, levels->count - 1)];
    uint32_t steady = MAX(CHECKS_STEADY, levels->count);
    if (s->check_max != 0 || checks < steady || ms >= GROWN_MAX_MS)
        return ms;
    if (checks >= RARE_CHECKS)
        return RARE_MS;
    return MIN(ms * ((uint64_t)checks - steady + 2), GROWN_MAX_MS);
}

bool check_is_too_far(const struct transactions *transactions, const struct half *h, uint64_t now_ms)
{
    uint64_t longest_ms = pause_ms(transactions, h->checks),
             before_ms = pause_ms(transactions, h->checks > 0 ? h->checks - 1 : 0);
    if (longest_ms < before_ms)
        longest_ms = before_ms;
    if (h->missed_ms > 0 && longest_ms < ABSENT_MAX_MS)
        longest_ms = ABSENT_MAX_MS;
    return (h->checks > 0 || h->missed_ms > 0) && h->due_ms > now_ms + longest_ms;
}

/* The due time counts, and not the present: after a long stop of the brokers, the producers are asked once more. */
static bool is_asked_enough(const struct settings *s, const struct half *h)
{
    if (s->check_max != 0)
        return h->checks >= s->check_max;
    return h->checks >= CHECKS_STEADY && h->missed_ms == 0 &&
           h->due_ms >= h->since_ms + DELETED_TOPIC_CHECKS_MS;
}

bool half_is_hopeless(const struct front *f, const struct half *h, const struct message *half)
{
    if (!is_asked_enough(f->settings, h) || !state_topic(f->state, STR(TOPIC_GIVEN_UP)))
        return false;
    struct message m = *half;
    return f->settings->check_max != 0 || !unpark_message(&m) || !state_topic(f->state, m.topic);
}

bool check_needs_message(const struct transactions *transactions, const struct half *h)
{
    return is_asked_enough(transactions->f->settings, h) ||
           elsewhere_or_here(transactions->elsewhere, str_of(h->group));
}

/* The pause while no producer of the group is connected. Each look is an entry in the log, so the longer they are away
 * the fewer there are: after 10 minutes the next look is 5 minutes later. */
static uint64_t absent_ms(const struct checks *c, const struct half *h, uint64_t now_ms)
{
    uint64_t wait_ms = pause_ms(c->transactions, h->checks);
    uint64_t away_ms = h->missed_ms > 0 && h->missed_ms < now_ms ? now_ms - h->missed_ms : 0;
    uint64_t longer_ms = away_ms / 2 < ABSENT_MAX_MS ? away_ms / 2 : ABSENT_MAX_MS;
    if (wait_ms < longer_ms)
        wait_ms = longer_ms;
    return now_ms < c->term_began_ms + NEW_TERM_MS && wait_ms > NEW_TERM_WAIT ? NEW_TERM_WAIT : wait_ms;
}

/* Questions are limited for each connection here, and for each other replica as a whole. */
static uint64_t budget_id(const struct producer *whom)
{
    return whom->replica_id != 0 ? whom->replica_id : whom->handle.id;
}

/* A new leader may have much to ask at once. Who does not read it so fast must not be cut off for that. */
static bool is_busy(const struct transactions *transactions, const struct producer *whom,
                    const struct half *h)
{
    return client_handle_backlog(&whom->handle) > settings_backlog_max(transactions->f->settings) / 2 ||
           !questions_ask(transactions->questions, budget_id(whom), h->position,
                          loop_now_ms(transactions->f->loop));
}

static struct recipient_choice whom_to_ask(const struct checks *c, const struct half *h, const uint8_t *bytes,
                                           uint64_t now_ms)
{
    struct message m = {0};
    if (message_decode(bytes, h->size, false, &m) == 0)
        (void)unpark_message(&m);
    return recipients_choose(c->transactions->recipients,
                             &(struct recipient_query){.half = h,
                                                       .message = &m,
                                                       .now_ms = now_ms,
                                                       .term_began_ms = c->term_began_ms,
                                                       .interval_ms = pause_ms(c->transactions, 0)});
}

void checks_add(struct checks *c, const struct half *h, const uint8_t *bytes, uint64_t now_ms)
{
    const struct front *f = c->f;
    struct recipient_choice choice = bytes ? whom_to_ask(c, h, bytes, now_ms) : (struct recipient_choice){0};
    bool busy = choice.is_found && is_busy(c->transactions, &choice.producer, h);
    uint64_t wait_ms;
    if (busy)
        wait_ms =
            questions_put_off(c->transactions->questions, budget_id(&choice.producer), loop_now_ms(f->loop));
    else if (choice.is_found)
        wait_ms = pause_ms(c->transactions, h->checks);
    else if (choice.wait_ms > 0)
        wait_ms = MIN(choice.wait_ms, MIN(pause_ms(c->transactions, h->checks), NEW_TERM_WAIT));
    else
        wait_ms = absent_ms(c, h, now_ms);
    c->items[c->count++] = (struct check){.position = h->position,
                                          .queue_offset = h->queue_offset,
                                          .next_ms = now_ms + wait_ms,
                                          .whom = choice.producer,
                                          .bytes = bytes,
                                          .size = h->size,
                                          .class_index = choice.class_index,
                                          .is_asked = choice.is_found && !busy,
                                          .busy = busy || choice.wait_ms > 0};
}

void checks_propose(struct checks *c, struct proposals *proposals, proposed_fn done, void *ctx)
{
    Ledgermq__Command__HalvesCheck all = LEDGERMQ__COMMAND__HALVES_CHECK__INIT;
    Ledgermq__Command__HalfCheck rows[CHECKS_AT_ONCE], *list[CHECKS_AT_ONCE];
    for (uint32_t i = 0; i < c->count; i++) {
        ledgermq__command__half_check__init(&rows[i]);
        rows[i].position = c->items[i].position;
        rows[i].next_ms = c->items[i].next_ms;
        rows[i].asked = c->items[i].is_asked;
        rows[i].busy = c->items[i].busy;
        list[i] = &rows[i];
    }
    all.halves = list;
    all.n_halves = c->count;
    propose_command(proposals, CMD_HALVES_CHECK, &all.base, done, ctx);
}

/* Producers read how often they were asked about it, and some decide by that: "not paid after the fifth time". */
static struct str properties_counted(struct str properties, uint32_t checks, uint8_t *text)
{
    char more[64];
    int len = snprintf(more, sizeof more, PROPERTY_CHECKS "\1%u\2", checks);
    struct str counted = properties_with(properties, (const char *[]){PROPERTY_CHECKS, NULL},
                                         (struct str){more, (size_t)len}, text);
    return counted.p ? counted : properties; /* no room for it */
}

/* The message as its sender knows it: with its own topic and queue. */
static void ask(const struct transactions *transactions, const struct half *h, const struct check *c)
{
    struct message m;
    uint8_t properties[MESSAGE_PROPERTIES_MAX];
    if (message_decode(c->bytes, c->size, true, &m) != 0 || !unpark_message(&m)) {
        LOG_WARN_EVERY(1000, "an undecided transaction message is damaged here", "position=%llu",
                       (unsigned long long)c->position);
        return;
    }
    char id[MESSAGE_ID_CHARS + 1];
    uint64_t position = state_client_position(transactions->f->state, c->position);
    message_id_format(&transactions->f->store_host, position, id);
    struct str name = message_property(m.properties, PROP_UNIQ_KEY);
    m.properties = properties_counted(m.properties, h->checks, properties);
    m.prepared_offset = 0;
    struct buf *body = buf_new(message_size(&m));
    body->len = (uint32_t)message_size(&m);
    message_encode(&m, body->data);
    message_patch(body->data, c->queue_offset, position);
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, CHECK_TRANSACTION_STATE, 0, true);
    remoting_put_str(&out, "topic", m.topic);
    remoting_put_i64(&out, "tranStateTableOffset", (int64_t)c->queue_offset);
    remoting_put_i64(&out, "commitLogOffset", (int64_t)position);
    remoting_put_str(&out, "msgId", name);
    remoting_put_str(&out, "transactionId", name);
    remoting_put_str(&out, "offsetMsgId", str_of(id));
    remoting_put_str(&out, "bname", str_of(transactions->f->settings->broker_name));
    struct str bytes = {(const char *)body->data, body->len};
    questions_note_check(transactions->questions, c->position, c->class_index);
    if (c->whom.replica_id != 0)
        elsewhere_ask(transactions->elsewhere, &c->whom, str_of(h->group), &out, bytes);
    else
        push_oneway(transactions->pushes, &c->whom.handle, &out, bytes);
    buf_unref(body);
}

void checks_ask(const struct checks *c)
{
    for (uint32_t i = 0; i < c->count; i++) {
        const struct half *h = state_half(c->f->state, c->items[i].position);
        if (c->items[i].is_asked && h)
            ask(c->transactions, h, &c->items[i]);
    }
}

const char *const given_up_properties[] = {PROPERTY_CHECKS,      PROPERTY_HALF_OFFSET, PROPERTY_REASON,
                                           PROPERTY_LAST_ANSWER, PROPERTY_TRACKED,     NULL};

bool copy_is_tracked(const struct message *copy)
{
    return message_property(copy->properties, PROPERTY_TRACKED).len > 0;
}

bool copy_is_given_up(const struct state *state, const struct message *copy)
{
    int64_t queue_offset;
    if (copy->position < state_migration(state)->position_base ||
        !str_to_i64(message_property(copy->properties, PROPERTY_HALF_OFFSET), &queue_offset))
        return false;
    enum half_outcome outcome = state_outcome(state, (uint64_t)queue_offset);
    return outcome == HALF_GIVEN_UP || (outcome == HALF_UNKNOWN && copy_is_tracked(copy) &&
                                        given_up_is_resumable(state, copy->queue_offset));
}

/* Instead of what its sender may have written there. What is for people only is left out first if there is no room. */
static struct str properties_given_up(const struct half *h, struct str properties, const char *reason,
                                      const char *answer, bool is_tracked, uint8_t *text)
{
    char more[256];
    int needed =
        snprintf(more, sizeof more, PROPERTY_CHECKS "\1%u\2" PROPERTY_HALF_OFFSET "\1%llu\2%s", h->checks,
                 (unsigned long long)h->queue_offset, is_tracked ? PROPERTY_TRACKED "\1true\2" : "");
    int all = needed + snprintf(more + needed, sizeof more - (size_t)needed,
                                PROPERTY_REASON "\1%s\2" PROPERTY_LAST_ANSWER "\1%s\2", reason, answer);
    const size_t lengths[] = {(size_t)all, (size_t)needed, 0};
    struct str out = {NULL, 0};
    for (size_t i = 0; i < 3 && !out.p; i++)
        out = properties_with(properties, given_up_properties, (struct str){more, lengths[i]}, text);
    return out;
}

void half_give_up(const struct transactions *transactions, const struct half *h, struct message *m,
                  proposed_fn done, void *ctx)
{
    const struct front *f = transactions->f;
    static const char *const answers[] = {
        [ANSWER_NONE] = "none", [ANSWER_UNKNOWN] = "unknown", [ANSWER_COMMIT] = "commit"};
    enum last_answer answer = questions_last(transactions->questions, h->position);
    uint8_t text[MESSAGE_PROPERTIES_MAX];
    char reason[64] = "committed, but its topic is gone";
    if (answer != ANSWER_COMMIT)
        snprintf(reason, sizeof reason, "asked %u times, %s", h->checks,
                 half_is_hopeless(f, h, m) ? "never decided" : "and too many are undecided");
    struct str properties = properties_given_up(h, m->properties, reason, answers[answer],
                                                state_level(f->state) >= LEVEL_OWED, text);
    if (properties.p)
        m->properties = properties;
    m->topic = STR(TOPIC_GIVEN_UP);
    /* resumed by this message's id, too: handle_decide.c */
    m->prepared_offset = state_client_position(f->state, h->position);
    m->queue_id = 0;
    m->store_ms = clock_wall_ms();
    m->store = f->store_host;
    LOG_WARN_EVERY(1000, "a transaction is given up", "reason=\"%s\" last_answer=%s group=%s position=%llu",
                   reason, answers[answer], h->group, (unsigned long long)h->position);
    propose_buf(f->proposals, CMD_HALF_END, half_end_pack(f, h, HALF_GIVEN_UP, m, 0), done, ctx);
}
