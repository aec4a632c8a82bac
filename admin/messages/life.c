/* life.c - see admin/messages/life.h. */
#include "admin/messages/life.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>

#include "admin/messages/jsonl.h"
#include "admin/messages/traces.h"
#include "admin/site.h"
#include "common/base/mem.h"

struct copy {
    const struct json *facts;
    const struct json *const *recent;
    uint32_t recent_count;
    int64_t store_ms, position, offset, retries;
};

enum verdict {
    CLIENTS_ONLY,
    NO_OFFSET,
    BEHIND,
    IN_FLIGHT,
    KEEPS_NO_OFFSET,
    COMMITTED,
    CLIENT_SAYS,
    BEYOND,
    COPIES_UNKNOWN,
    LEFT_OUT,
    OTHER_TAGS,
    GIVEN_BACK,
    LEASED,
    LEASE_EXPIRED,
    DEFERRED,
    ACKNOWLEDGED,
    DEAD,
    RESENT,
    DISCARDED,
    SKIPPED,
    RESET,
    BEFORE_START,
    IMPORTED,
    RELAYED,
    EXPIRED,
    REJECTED,
    OTHER_FILTER,
    AGAIN,
};

static const struct {
    const char *state, *reason, *why;
} verdicts[] = {
    [CLIENTS_ONLY] = {"unknown", "clientsOnly", "only its clients tell of it"},
    [NO_OFFSET] = {"unknown", "noOffset", "the group has no offset in its queue"},
    [BEHIND] = {"waiting", "behind", "before it in its queue"},
    [IN_FLIGHT] = {"delivered", "inFlight", "the group's offset has not passed it yet"},
    [KEEPS_NO_OFFSET] = {"delivered", "keepsNoOffset", "the end is unknown: the group keeps no offset here"},
    [COMMITTED] = {"finished", "committed", "the group has committed it"},
    [CLIENT_SAYS] = {"finished", "clientSays", "a client of the group says so"},
    [BEYOND] = {"passed", "beyond",
                "the group's offset is beyond it; whether it was consumed is not on record"},
    [COPIES_UNKNOWN] = {"passed", "copiesUnknown", "delivered; whether it was given back is unknown"},
    [LEFT_OUT] = {"filtered", "leftOut", "the broker left it out of a pull"},
    [OTHER_TAGS] = {"filtered", "otherTags",
                    "by the subscription that the group has now; earlier ones are unknown"},
    [GIVEN_BACK] = {"retrying", "givenBack", "it was given back, and will come again"},
    [LEASED] = {"delivered", "leased", "not acknowledged, and invisible until its lease expires"},
    [LEASE_EXPIRED] = {"retrying", "leaseExpired", "its lease has expired, and it will come again"},
    [DEFERRED] = {"waiting", "deferred", "it waits for its turn within its message group"},
    [ACKNOWLEDGED] = {"finished", "acknowledged", "the group has acknowledged it"},
    [DEAD] = {"dead", "deadLetter", "it is among the group's dead letters"},
    [RESENT] = {"resent", "resent", "it was a dead letter, and an operator has resent it"},
    [DISCARDED] = {"discarded", "discarded", "it was a dead letter, and an operator has given it up"},
    [SKIPPED] = {"skipped", "skipped", "an operator has set it aside, to the group's dead letters"},
    [RESET] = {"reset", "reset", "a reset has passed it without an acknowledgement"},
    [BEFORE_START] = {"reset", "beforeStart", "the group began behind it"},
    [IMPORTED] = {"passed", "imported", "the group's offset was beyond it before the migration"},
    [RELAYED] = {"passed", "relayed", "a relay has copied it to another topic for this group"},
    [EXPIRED] = {"passed", "expired", "retention has deleted it, with the record of what the group did"},
    [REJECTED] = {"filtered", "rejected", "the group's filter rejects it"},
    [OTHER_FILTER] = {"passed", "otherFilter",
                      "consumed or filtered out: the group's filters differed at that time"},
    [AGAIN] = {"waiting", "again", "the group has finished it before, and its offset has gone back since"},
};

static void pronounce(struct life_group *g, enum verdict verdict)
{
    g->state = verdicts[verdict].state;
    g->reason = verdicts[verdict].reason;
    g->why = verdicts[verdict].why;
    g->ahead = g->since_ms = g->until_ms = 0;
}

/* ---- texts, events, groups ---- */

static const char *keep(struct life *l, struct str text)
{
    l->texts = mem_grow(l->texts, l->text_count, &l->text_cap, sizeof *l->texts);
    return l->texts[l->text_count++] = mem_copy(text.p, text.len);
}

/* Some numbers come from the message's sender. Within these bounds no sum of them overflows. -1: there is none. */
static int64_t number_of(const struct json *object, const char *key)
{
    int64_t n = json_get_i64(object, key, -1);
    return n >= 0 && n <= TRACE_NUMBER_MAX ? n : -1;
}

void life_add_gap(struct life *l, const char *code, const char *fmt, ...)
{
    char text[2 * ERR_TEXT_MAX];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    for (uint32_t i = 0; i < l->gap_count; i++)
        if (strcmp(l->gaps[i].text, text) == 0)
            return;
    if (l->gap_count < LIFE_GAPS_MAX)
        l->gaps[l->gap_count++] = (struct life_gap){code, keep(l, str_of(text))};
}

/* Lent until the next one. At the limit it takes the place of the last one. */
static struct life_event *add_event(struct life *l, const char *what, int64_t time_ms, struct str group,
                                    struct str who)
{
    if (l->event_count == LIFE_EVENTS_MAX)
        life_add_gap(l, "events", "events beyond the first %u", l->event_count--);
    l->events = mem_grow(l->events, l->event_count, &l->event_cap, sizeof *l->events);
    struct life_event *e = &l->events[l->event_count];
    *e = (struct life_event){.what = what, .time_ms = time_ms, .took_ms = -1, .number = l->event_count++};
    e->group = keep(l, group);
    e->who = keep(l, who);
    return e;
}

static void put_detail(struct life_event *e, struct life_detail detail)
{
    ENSURE(e->detail_count < LIFE_DETAILS_MAX);
    e->details[e->detail_count++] = detail;
}

/* Below 0 it is unknown. */
static void put_number(struct life_event *e, const char *key, int64_t number)
{
    put_detail(e, (struct life_detail){key, number < 0 ? "unknown" : NULL, number});
}

static void put_text(struct life *l, struct life_event *e, const char *key, struct str text)
{
    if (text.len > 0)
        put_detail(e, (struct life_detail){key, keep(l, text), 0});
}

/* Those of these members that the object has; `keys` ends with NULL. */
static void put_members(struct life *l, struct life_event *e, const struct json *object,
                        const char *const *keys)
{
    for (; *keys; keys++) {
        const struct json *value = json_get(object, *keys);
        if (value && value->type == JSON_NUMBER)
            put_number(e, *keys, json_i64(value, -1));
        else
            put_text(l, e, *keys, json_str(value));
    }
}

/* NULL: there are too many. */
static struct life_group *find_group(struct life *l, struct str name, int64_t attempts)
{
    uint32_t at = 0;
    while (at < l->group_count && !str_is(name, l->groups[at].name))
        at++;
    if (at == LIFE_GROUPS_MAX) {
        life_add_gap(l, "groups", "groups beyond the first %u", LIFE_GROUPS_MAX);
        return NULL;
    }
    if (at == l->group_count) {
        l->groups = mem_grow(l->groups, l->group_count++, &l->group_cap, sizeof *l->groups);
        l->groups[at] = (struct life_group){.name = keep(l, name)};
        pronounce(&l->groups[at], CLIENTS_ONLY);
    }
    if (l->groups[at].attempts < attempts)
        l->groups[at].attempts = attempts;
    return &l->groups[at];
}

/* ---- what a copy means for the groups ---- */

/* Where the copy is, or will be when its waiting is over. */
static struct str destination(const struct json *facts)
{
    return json_get_str(facts, topic_is_for_waiting(json_get_str(facts, "topic")) ? "realTopic" : "topic");
}

/* The group whose retry or dead letter the copy is; else empty. */
static struct str owner(const struct json *facts)
{
    struct str topic = destination(facts);
    size_t skip = str_starts(topic, RETRY_PREFIX) ? strlen(RETRY_PREFIX)
                  : str_starts(topic, DLQ_PREFIX) ? strlen(DLQ_PREFIX)
                                                  : 0;
    return skip > 0 ? (struct str){topic.p + skip, topic.len - skip} : STR("");
}

struct str life_topic_of(const struct json *facts)
{
    struct str first = json_get_str(facts, "retryTopic");
    return owner(facts).len > 0 && first.len > 0 ? first : destination(facts);
}

/* `record` may say when an operator or a reset has decided. */
static void decide(struct life *l, struct life_group *g, const struct copy *c, enum verdict verdict,
                   int64_t ahead, const struct json *record)
{
    if (!g)
        return;
    /* Within a broker group positions decide which is newer: the clocks of two leaders may differ. */
    struct str broker = json_get_str(c->facts, "broker");
    bool is_older = str_is(broker, g->broker) ? c->position < g->position : c->store_ms < g->store_ms;
    /* A skip and the dead letter that it has made are one verdict, whichever of the two is looked at first. */
    bool has_made_letter = verdict == SKIPPED && strcmp(g->reason, verdicts[DEAD].reason) == 0 &&
                           g->store_ms <= number_of(record, "until");
    if (is_older && !has_made_letter)
        return;
    if (verdict != DEAD || strcmp(g->reason, verdicts[SKIPPED].reason) != 0)
        pronounce(g, verdict);
    if (verdict == RESENT || verdict == DISCARDED || verdict == SKIPPED || verdict == RESET) {
        g->since_ms = MAX(number_of(record, "since"), 0);
        g->until_ms = MAX(number_of(record, "until"), 0);
    }
    g->broker = keep(l, broker);
    g->store_ms = c->store_ms;
    g->position = c->position;
    if (verdict == BEHIND) {
        char why[64];
        snprintf(why, sizeof why, "%" PRId64 " %s", ahead, g->why);
        g->why = keep(l, str_of(why));
        g->ahead = ahead;
    }
}

static bool was_pulled(const struct copy *c, struct str group, bool given)
{
    for (uint32_t i = 0; i < c->recent_count; i++)
        for (const struct json *p = json_first(c->recent[i], "pulls"); p; p = p->next)
            if (str_eq(json_get_str(p, "group"), group) && json_get_bool(p, "given", false) == given)
                return true;
    return false;
}

/* A pull whose subscription the broker does not know yet gets every message, and its client compares the tags. */
static bool has_passed_filter(const struct copy *c, struct str group)
{
    for (uint32_t i = 0; i < c->recent_count; i++)
        for (const struct json *p = json_first(c->recent[i], "pulls"); p; p = p->next)
            if (str_eq(json_get_str(p, "group"), group) && json_get_bool(p, "given", false) &&
                !json_get_bool(p, "lacksFilter", false))
                return true;
    return false;
}

/* Returns the verdict for a POP group whose row has a lease for the message. */
static enum verdict judge_lease(const struct json *row)
{
    if (number_of(row, "invisibleMs") > 0)
        return LEASED;
    return number_of(row, "attempt") > 0 ? LEASE_EXPIRED : DEFERRED;
}

/* Returns which delivery of the copy this pull was. POP delivers the same copy again, whereas a retry is a new one. */
static int64_t attempt_of(const struct copy *c, const struct json *pull)
{
    struct str group = json_get_str(pull, "group");
    const struct json *row = json_first(c->facts, "groups");
    while (row && !(json_get(row, "cursor") && str_eq(json_get_str(row, "group"), group)))
        row = row->next;
    int64_t attempt = c->retries + 1, time_ms = number_of(pull, "time");
    for (uint32_t i = 0; row && i < c->recent_count; i++)
        for (const struct json *p = json_first(c->recent[i], "pulls"); p; p = p->next)
            attempt += str_eq(json_get_str(p, "group"), group) && json_get_bool(p, "given", false) &&
                       number_of(p, "time") < time_ms;
    return attempt;
}

static bool has_disposition(const struct json *row, const char *name)
{
    return str_is(json_get_str(row, "disposition"), name);
}

/* Returns true if the log says that something else than the group has passed the message. */
static bool judge_by_record(const struct json *row, bool is_passed, enum verdict *verdict)
{
    static const struct {
        const char *name;
        enum verdict verdict;
    } records[] = {{"skipped", SKIPPED},   {"expired", EXPIRED}, {"reset", RESET},
                   {"imported", IMPORTED}, {"relayed", RELAYED}, {"beforeStart", BEFORE_START}};
    for (size_t i = 0; i < sizeof records / sizeof records[0]; i++) {
        *verdict = records[i].verdict;
        if (has_disposition(row, records[i].name) &&
            (is_passed || *verdict == SKIPPED || *verdict == EXPIRED))
            return true;
    }
    return false;
}

/* `offset` is where the group stands, or -1. */
static enum verdict judge_row(const struct copy *c, const struct json *row, int64_t offset, bool is_passed)
{
    struct str name = json_get_str(row, "group"), filter = json_get_str(row, "filter");
    bool given = was_pulled(c, name, true), is_wanted = has_passed_filter(c, name);
    enum verdict verdict;
    if (judge_by_record(row, is_passed, &verdict))
        return verdict;
    if (number_of(row, "attempt") >= 0)
        return judge_lease(row);
    if (!is_wanted && was_pulled(c, name, false))
        return LEFT_OUT;
    if (!is_wanted && str_is(filter, "rejects"))
        return REJECTED;
    if (!is_wanted && filter.len == 0 && !json_get_bool(row, "matches", true))
        return OTHER_TAGS;
    bool is_consumed = has_disposition(row, "consumed") || (given && has_disposition(row, "firstCommit"));
    if (is_consumed && !is_wanted && str_is(filter, "unknown"))
        return OTHER_FILTER;
    if (is_consumed)
        return !is_passed ? AGAIN : json_get(row, "cursor") ? ACKNOWLEDGED : COMMITTED;
    if (is_passed)
        return BEYOND;
    return offset < 0 ? (given ? KEEPS_NO_OFFSET : NO_OFFSET) : given ? IN_FLIGHT : BEHIND;
}

/* `row` names the group, and has its offset, its filter and the message's disposition as far as they are known. */
static void judge(struct life *l, const struct copy *c, const struct json *row)
{
    struct str name = json_get_str(row, "group");
    int64_t offset = number_of(row, json_get(row, "cursor") ? "cursor" : "offset");
    int64_t own_offset = json_get_i64(row, "liteOffset", c->offset);
    enum verdict verdict = judge_row(c, row, offset, offset > own_offset);
    bool was_delivered = was_pulled(c, name, true) || verdict == COMMITTED || verdict == ACKNOWLEDGED;
    int64_t attempts = (str_eq(name, owner(c->facts)) ? c->retries : 0) + was_delivered;
    decide(l, find_group(l, name, MAX(attempts, number_of(row, "attempt"))), c, verdict, own_offset - offset,
           row);
}

/* ---- copies ---- */

static void add_stored(struct life *l, const struct copy *c)
{
    static const char *const place[] = {"topic",       "broker",  "queueId", "queueOffset",
                                        "offsetMsgId", "tags",    "keys",    "bornHost",
                                        "delayLevel",  "dueTime", "outcome", NULL};
    struct str topic = json_get_str(c->facts, "topic"), group = owner(c->facts),
               leader = json_get_str(c->facts, "leader");
    const char *what = str_starts(topic, DLQ_PREFIX)  ? "dead"
                       : !topic_is_for_waiting(topic) ? "stored"
                       : group.len > 0                ? "given back"
                                                      : "parked";
    struct life_event *e = add_event(l, what, c->store_ms, group, leader);
    e->failed = str_starts(topic, DLQ_PREFIX);
    put_members(l, e, c->facts, place);
    put_text(l, e, "letter", json_get_str(json_get(c->facts, "letter"), "disposition"));
    if (!json_get(c->facts, "members")) /* a RocketMQ broker */
        return;
    e = add_event(l, "on a majority", c->store_ms, group, leader);
    for (uint32_t i = 0; i < c->recent_count; i++)
        if (number_of(c->recent[i], "commitTime") >= c->store_ms)
            e->took_ms = number_of(c->recent[i], "commitTime") - c->store_ms;
    put_number(e, "commitDelayMs", e->took_ms);
    put_number(e, "term", number_of(c->facts, "term"));
    put_members(l, e, c->facts, (const char *[]){"index", "replicas", NULL});
}

/* An operator who looks at a message is no part of its life. */
static bool is_of_tools(const struct json *row)
{
    return str_is(json_get_str(row, "group"), TOOLS_GROUP);
}

static void add_pulls(struct life *l, const struct copy *c, const struct json *recent)
{
    struct str replica = json_get_str(recent, "replica");
    if (number_of(recent, "since") > c->store_ms)
        life_add_gap(l, "forgotten",
                     "deliveries by %.*s: its memory does not reach back to when the message was stored",
                     (int)replica.len, replica.p);
    for (const struct json *p = json_first(recent, "pulls"); p; p = p->next) {
        if (is_of_tools(p))
            continue;
        struct life_event *e =
            add_event(l, json_get_bool(p, "given", false) ? "delivered" : "filtered", number_of(p, "time"),
                      json_get_str(p, "group"), json_get_str(p, "client"));
        int64_t attempt = attempt_of(c, p);
        put_number(e, "attempt", attempt);
        put_number(e, "queuedMs", e->time_ms - c->store_ms);
        put_text(l, e, "replica", replica);
        judge(l, c, p);
        if (attempt > c->retries + 1 && json_get_bool(p, "given", false))
            (void)find_group(l, json_get_str(p, "group"), attempt);
    }
}

/* A later verdict about a copy replaces an earlier one, so the best evidence is looked at last. */
void life_add_copy(struct life *l, const struct json *facts, const struct json *const *recent, uint32_t count)
{
    struct copy c = {.facts = facts,
                     .recent = recent,
                     .recent_count = count,
                     .store_ms = number_of(facts, "storeTime"),
                     .position = json_get_i64(facts, "position", 0),
                     .offset = number_of(facts, "queueOffset"),
                     .retries = number_of(facts, "reconsumeTimes")};
    if (l->store_ms == 0 || c.store_ms < l->store_ms)
        l->store_ms = c.store_ms;
    add_stored(l, &c);
    struct str group = owner(facts);
    bool is_letter = str_starts(destination(facts), DLQ_PREFIX);
    const struct json *letter = json_get(facts, "letter");
    if (group.len > 0 && !is_letter)
        decide(l, find_group(l, group, c.retries), &c, letter ? SKIPPED : GIVEN_BACK, 0, letter);
    for (uint32_t i = 0; i < count; i++)
        add_pulls(l, &c, recent[i]);
    for (const struct json *row = json_first(facts, "groups"); row; row = row->next)
        if (!is_of_tools(row))
            judge(l, &c, row);
    if (is_letter)
        decide(l, find_group(l, group, c.retries), &c,
               !letter                             ? DEAD
               : has_disposition(letter, "resent") ? RESENT
                                                   : DISCARDED,
               0, letter);
    if (count < number_of(facts, "members"))
        life_add_gap(l, "replicas", "deliveries by replicas that cannot be asked");
    if (json_get_bool(facts, "more", false))
        life_add_gap(l, "groups", "groups beyond those that fit into a broker's answer");
}

/* ---- what clients say ---- */

static void add_handled(struct life *l, struct life_event *e, const struct trace_record *r)
{
    put_number(e, "attempt", r->retries < 0 ? -1 : r->retries + 1);
    put_text(l, e, "result", str_of(traces_result(r)));
    struct life_group *g = r->group.len > 0 ? find_group(l, r->group, r->retries + 1) : NULL;
    if (g && r->kind == TRACE_SUB_AFTER && r->success &&
        (strcmp(g->state, "passed") == 0 || strcmp(g->state, "unknown") == 0))
        pronounce(g, CLIENT_SAYS);
}

void life_add_record(struct life *l, const struct trace_record *r)
{
    static const char *const words[TRACE_KINDS] = {[TRACE_PUB] = "sent",
                                                   [TRACE_SUB_BEFORE] = "handled",
                                                   [TRACE_SUB_AFTER] = "handled",
                                                   [TRACE_END_TRANSACTION] = "decided",
                                                   [TRACE_RECALL] = "recalled"};
    struct life_event *e = add_event(l, words[r->kind], r->time_ms, r->group, r->client);
    e->failed = !r->success;
    if (r->kind == TRACE_PUB || r->kind == TRACE_SUB_AFTER) {
        e->took_ms = r->cost_ms;
        put_number(e, "costMs", r->cost_ms);
    }
    if (r->kind == TRACE_SUB_BEFORE || r->kind == TRACE_SUB_AFTER)
        add_handled(l, e, r);
    else
        put_text(l, e, "result", r->decision.len > 0 ? r->decision : str_of(traces_result(r)));
    if (r->attempts > 0)
        put_number(e, "attempts", r->attempts);
    put_text(l, e, "durability", r->durability);
}

/* ---- the whole ---- */

void life_add_other(struct life *l, struct str offset_id)
{
    ENSURE(l->other_count < LIFE_OTHERS_MAX);
    l->others[l->other_count++] = keep(l, offset_id);
}

void life_name(struct life *l, struct str id, struct str topic)
{
    l->id = keep(l, id);
    l->topic = keep(l, topic);
}

/* Within one millisecond: the send first, and then as they were added. */
static int by_time(const void *left, const void *right)
{
    const struct life_event *a = left, *b = right;
    if (a->time_ms != b->time_ms)
        return a->time_ms < b->time_ms ? -1 : 1;
    int sent = (strcmp(b->what, "sent") == 0) - (strcmp(a->what, "sent") == 0);
    return sent != 0 ? sent : (int)a->number - (int)b->number;
}

static int by_name(const void *left, const void *right)
{
    const struct life_group *a = left, *b = right;
    return strcmp(a->name, b->name);
}

void life_conclude(struct life *l, bool all_copies)
{
    for (uint32_t i = 0; i < l->group_count && !all_copies; i++)
        if (strcmp(l->groups[i].state, "finished") == 0)
            pronounce(&l->groups[i], COPIES_UNKNOWN);
    if (l->event_count > 0)
        qsort(l->events, l->event_count, sizeof *l->events, by_time);
    if (l->group_count > 0)
        qsort(l->groups, l->group_count, sizeof *l->groups, by_name);
}

void life_release(struct life *l)
{
    for (uint32_t i = 0; i < l->text_count; i++)
        free(l->texts[i]);
    free(l->texts);
    free(l->events);
    free(l->groups);
}
