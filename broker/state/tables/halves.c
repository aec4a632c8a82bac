/*
 * halves.c - transaction messages whose sender has not decided yet.
 *
 *   HALF_PUT      the message is stored, in the queue of a topic that nobody consumes, with a row here
 *   HALVES_CHECK  the sender is asked what became of its transaction, and when it is asked next
 *   HALF_END      it is decided: the row goes, and a message that was committed is stored again for its real queue with
 *                 the same entry. So it is delivered once or never, whoever leads by then
 *   HALF_RESUME   one that was given up is undecided again, as if it had never been asked for: an operator wants it
 *   HALF_RESTORE  the same from level 3 on: its message comes once more, as the log may have forgotten it (needed.c)
 *
 * Most transactions are decided within milliseconds. So the newest HALVES_FRESH get no record for the checkpoint until
 * a flush begins, and those that are decided before that never have one.
 *
 * When a half is looked at next stands in the agenda, among the messages that are delivered later. Who proposes what,
 * and when: broker/protocols/remoting/handle_end.c and transactions.c. What was decided is remembered in outcomes.c.
 */
#include "broker/state/tables/halves.h"

#include "broker/state/internal.h"
#include "broker/state/tables/dispositions.h"
#include "broker/state/tables/given_up.h"

/* Producers that have undecided transactions. */
struct half_group {
    struct ranked halves; /* first: how many */
    UT_hash_handle hh;
    char name[];
};

struct half_rec {
    struct half h; /* first: the public view */
    struct half_group *group;
    TAILQ_ENTRY(half_rec) link; /* while it is fresh */
    bool fresh;                 /* it has no record yet */
    UT_hash_handle hh;          /* by h.position */
};

#define HALVES_FRESH 4096u /* so few that the turn in which a flush begins is short */

/* Several tables, so that none is so large that doubling it takes long. */
static struct half_rec **table_of(struct state *s, uint64_t position)
{
    return &s->halves[digest_u64(DIGEST_SEED, position) % HALF_TABLES];
}

static struct half_rec *half_find(const struct state *s, uint64_t position)
{
    struct half_rec *h;
    HASH_FIND(hh, *table_of((struct state *)s, position), &position, sizeof position, h);
    return h;
}

static struct half_group *group_find(const struct state *s, struct str name)
{
    struct half_group *g;
    HASH_FIND(hh, s->half_groups, name.p, name.len, g);
    return g;
}

static struct half_rec *half_add(struct state *s, const struct half *h, struct str group)
{
    struct half_group *g = group_find(s, group);
    if (!g) {
        g = mem_new(1, sizeof *g + group.len + 1);
        memcpy(g->name, group.p, group.len);
        HASH_ADD_KEYPTR(hh, s->half_groups, g->name, group.len, g);
    }
    struct half_rec *rec = mem_new(1, sizeof *rec);
    rec->h = *h;
    rec->h.group = g->name;
    rec->group = g;
    ranking_up(&s->half_ranking, &g->halves);
    s->half_count++;
    s->half_bytes += h->size;
    HASH_ADD(hh, *table_of(s, h->position), h.position, sizeof h->position, rec);
    bool fresh =
        timeline_add(&s->half_order, &(struct due){.position = h->position, .size = h->size, .half = true});
    ENSURE(fresh);
    return rec;
}

static void half_free(struct state *s, struct half_rec *rec)
{
    struct half_group *g = rec->group;
    struct due d;
    bool there = timeline_take(&s->half_order, 0, rec->h.position, &d);
    ENSURE(there);
    HASH_DELETE(hh, *table_of(s, rec->h.position), rec);
    s->half_count--;
    s->half_bytes -= rec->h.size;
    ranking_down(&s->half_ranking, &g->halves);
    if (g->halves.count == 0) {
        HASH_DELETE(hh, s->half_groups, g);
        free(g);
    }
    free(rec);
}

static void half_put(struct state *s, const struct half_rec *rec)
{
    uint8_t fields[40 + GROUP_NAME_MAX];
    struct wr w = wr_of(fields, sizeof fields);
    wr_le64(&w, rec->h.due_ms);
    wr_le64(&w, rec->h.queue_offset);
    wr_le64(&w, rec->h.since_ms);
    wr_le64(&w, rec->h.missed_ms);
    wr_le32(&w, rec->h.size);
    wr_le32(&w, rec->h.checks);
    wr_bytes(&w, rec->h.group, strlen(rec->h.group));
    ENSURE(!w.full);
    struct key key = key_of_position(halves_table.letter, rec->h.position);
    delta_put(&s->delta, &key, fields, (size_t)(w.p - fields));
}

/* False: it was not. */
static bool half_take_fresh(struct state *s, struct half_rec *rec)
{
    if (!rec->fresh)
        return false;
    TAILQ_REMOVE(&s->halves_fresh, rec, link);
    s->halves_fresh_count--;
    rec->fresh = false;
    return true;
}

static void half_write(struct state *s, struct half_rec *rec)
{
    (void)half_take_fresh(s, rec);
    half_put(s, rec);
}

/* It is new: it gets its record later, if it is undecided then. */
static void half_write_later(struct state *s, struct half_rec *rec)
{
    rec->fresh = true;
    TAILQ_INSERT_TAIL(&s->halves_fresh, rec, link);
    if (++s->halves_fresh_count > HALVES_FRESH)
        half_write(s, TAILQ_FIRST(&s->halves_fresh));
}

static void half_erase(struct state *s, struct half_rec *rec)
{
    if (half_take_fresh(s, rec))
        return;
    struct key key = key_of_position(halves_table.letter, rec->h.position);
    delta_delete(&s->delta, &key);
}

static void flush(struct state *s)
{
    while (!TAILQ_EMPTY(&s->halves_fresh))
        half_write(s, TAILQ_FIRST(&s->halves_fresh));
}

static bool add_to_agenda(struct state *s, const struct half *h)
{
    struct due row = {.due_ms = h->due_ms, .position = h->position, .size = h->size, .half = true};
    return timeline_add(&s->agenda, &row);
}

/* The agenda's row moves with it. */
static void half_due(struct state *s, struct half_rec *rec, uint64_t due_ms)
{
    struct due d;
    bool there = timeline_take(&s->agenda, rec->h.due_ms, rec->h.position, &d);
    ENSURE(there);
    rec->h.due_ms = d.due_ms = due_ms;
    there = timeline_add(&s->agenda, &d);
    ENSURE(there);
}

static void half_remove(struct state *s, struct half_rec *rec)
{
    struct due d;
    bool there = timeline_take(&s->agenda, rec->h.due_ms, rec->h.position, &d);
    ENSURE(there);
    half_erase(s, rec);
    needed_drop(s, rec->h.position);
    half_free(s, rec);
}

/* ---- migration ---- */

bool halves_have_room(const struct state *s, struct str group, uint32_t count)
{
    return state_half_count_of(s, group) + count <= s->limits->halves_of_group &&
           HASH_COUNT(s->half_groups) + count <= s->limits->groups;
}

void half_import(struct state *s, const struct half *h, struct str group)
{
    ENSURE(add_to_agenda(s, h));
    needed_add(s, h->position);
    half_write_later(s, half_add(s, h, group));
}

void half_settle(struct state *s, uint64_t position)
{
    struct half_rec *rec = half_find(s, position);
    if (rec)
        half_remove(s, rec);
}

/* ---- commands ---- */

/* May the group have one more? False: refused. */
static bool has_room(struct state *s, struct str group)
{
    if (!group_name_ok(group)) {
        refuse(s, RC_INVALID_PARAMETER, "transaction: %s", GROUP_NAME_RULE);
        return false;
    }
    const struct half_group *g = group_find(s, group);
    if (g && g->halves.count >= s->limits->halves_of_group) {
        refuse(s, RC_SYSTEM_BUSY, "%u transactions of producer group %s are undecided", g->halves.count,
               g->name);
        total_add(s, TOTAL_REFUSED);
        return false;
    }
    if (!g && HASH_COUNT(s->half_groups) >= s->limits->groups) {
        refuse(s, RC_SYSTEM_BUSY, "%u producer groups have undecided transactions", s->limits->groups);
        total_add(s, TOTAL_REFUSED);
        return false;
    }
    return true;
}

static void apply_put(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__HalfPut *cmd = (const Ledgermq__Command__HalfPut *)msg;
    struct str name = str_of(cmd->group);
    struct due d = {.due_ms = cmd->due_ms, .half = true};
    if (!has_room(s, name) || !agenda_park(s, e, &d))
        return;
    struct half h = {.position = d.position,
                     .due_ms = d.due_ms,
                     .since_ms = cmd->now_ms,
                     .queue_offset = s->result.queue_offset,
                     .size = d.size};
    half_write_later(s, half_add(s, &h, name));
}

static void apply_check(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    (void)e;
    const Ledgermq__Command__HalvesCheck *cmd = (const Ledgermq__Command__HalvesCheck *)msg;
    for (size_t i = 0; i < cmd->n_halves; i++) {
        const Ledgermq__Command__HalfCheck *c = cmd->halves[i];
        struct half_rec *rec = half_find(s, c->position);
        if (!rec)
            continue; /* decided since */
        half_due(s, rec, c->next_ms);
        rec->h.checks += c->asked ? 1 : 0;
        if (c->asked)
            total_add(s, TOTAL_CHECKS);
        if (c->asked || c->busy)
            rec->h.missed_ms = 0;
        else if (rec->h.missed_ms == 0)
            rec->h.missed_ms = cmd->now_ms;
        half_write(s, rec);
    }
}

static bool outcome_valid(uint32_t outcome)
{
    return outcome == HALF_COMMITTED || outcome == HALF_ROLLED_BACK || outcome == HALF_GIVEN_UP;
}

int32_t state_decided(const struct state *s, uint64_t queue_offset, enum half_outcome outcome,
                      const char **why)
{
    static const char *const words[] = {[HALF_UNKNOWN] = "no such transaction, or it was decided long ago",
                                        [HALF_COMMITTED] = "the transaction was committed before",
                                        [HALF_ROLLED_BACK] = "the transaction was rolled back before",
                                        [HALF_GIVEN_UP] = "nobody decided the transaction in time"};
    enum half_outcome was = state_outcome(s, queue_offset);
    *why = words[was];
    return was == HALF_UNKNOWN ? RC_SYSTEM_ERROR : was == outcome ? 0 : RC_ILLEGAL_OPERATION;
}

static const enum state_total totals[] = {[HALF_COMMITTED] = TOTAL_COMMITTED,
                                          [HALF_ROLLED_BACK] = TOTAL_ROLLED_BACK,
                                          [HALF_GIVEN_UP] = TOTAL_GIVEN_UP};

static void apply_end(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__HalfEnd *cmd = (const Ledgermq__Command__HalfEnd *)msg;
    struct half_rec *rec = half_find(s, cmd->position);
    if (!outcome_valid(cmd->outcome)) {
        refuse(s, RC_INVALID_PARAMETER, "a transaction cannot end with %u", cmd->outcome);
        return;
    }
    if (!rec || rec->h.queue_offset != cmd->queue_offset) {
        const char *why;
        int32_t code = state_decided(s, cmd->queue_offset, (enum half_outcome)cmd->outcome, &why);
        if (code != 0)
            refuse(s, code, "%s", why);
        return;
    }
    if (cmd->outcome != HALF_ROLLED_BACK && !agenda_deliver(s, e, cmd->due_ms))
        return; /* it stays undecided */
    outcome_set(s, rec->h.queue_offset, (enum half_outcome)cmd->outcome);
    total_add(s, totals[cmd->outcome]);
    half_remove(s, rec);
}

static bool names_copy(const struct state *s, const Ledgermq__Command__HalfResume *cmd)
{
    return s->level >= LEVEL_OWED && cmd->copy_end > 0;
}

/* Returns false, and refuses, unless the transaction is given up. A tracked copy that was never resumed proves that
 * even when the outcome is forgotten. */
static bool may_resume(struct state *s, const Ledgermq__Command__HalfResume *cmd)
{
    const char *why;
    int32_t code = state_decided(s, cmd->queue_offset, HALF_GIVEN_UP, &why);
    bool has_copy = names_copy(s, cmd),
         is_resumable = has_copy && given_up_is_resumable(s, cmd->copy_end - 1);
    bool is_proven = is_resumable && cmd->is_tracked && state_outcome(s, cmd->queue_offset) == HALF_UNKNOWN;
    if (half_find(s, cmd->position))
        refuse(s, RC_ILLEGAL_OPERATION, "the transaction is undecided, and its producers are asked");
    else if (code != 0 && !is_proven)
        refuse(s, code, "%s", why);
    else if (has_copy && !is_resumable)
        refuse(s, RC_SYSTEM_BUSY, "the transaction was resumed and given up again meanwhile: try again");
    else if (has_copy && !dispositions_have_room(s, 1))
        refuse(s, RC_SYSTEM_BUSY, "too many records of skipped, resent and discarded messages are kept");
    return s->result.code == 0;
}

static void resume(struct state *s, const Ledgermq__Command__HalfResume *cmd)
{
    struct half h = {.position = cmd->position,
                     .due_ms = cmd->due_ms,
                     .since_ms = cmd->now_ms,
                     .queue_offset = cmd->queue_offset,
                     .size = cmd->size};
    struct str group = str_of(cmd->group);
    if (!may_resume(s, cmd) || !has_room(s, group))
        return;
    if (s->agenda.count >= s->limits->agenda || !add_to_agenda(s, &h)) {
        refuse(s, RC_SYSTEM_BUSY, "%u messages wait for their time already", s->agenda.count);
        return;
    }
    needed_add(s, h.position);
    half_write_later(s, half_add(s, &h, group));
    outcome_set(s, h.queue_offset, HALF_UNKNOWN);
    if (names_copy(s, cmd))
        given_up_record_resume(s, cmd->copy_end - 1);
}

static void apply_resume(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    (void)e;
    if (s->level >= LEVEL_REPEATS)
        refuse(s, RC_NOT_SUPPORTED, "the half message must come with it from level %u on", LEVEL_REPEATS);
    else
        resume(s, (const Ledgermq__Command__HalfResume *)msg);
}

/* Two waiting messages must not share a position, which is their name. Only operators cause this walk. */
static bool is_delayed_message(const struct state *s, uint64_t position)
{
    uint32_t block = 0, at = 0;
    for (const struct due *d; (d = timeline_next(&s->agenda, &block, &at));)
        if (d->position == position)
            return !d->half;
    return false;
}

static void apply_restore(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__HalfResume *cmd = (const Ledgermq__Command__HalfResume *)msg;
    if (!rows_have_messages(s, e, 1))
        return;
    if (cmd->size != e->messages.len) {
        refuse(s, RC_MESSAGE_ILLEGAL, "the half message has %zu bytes, and not %u", e->messages.len,
               cmd->size);
        return;
    }
    if (s->level >= LEVEL_RETENTION && is_delayed_message(s, cmd->position)) {
        refuse(s, RC_ILLEGAL_OPERATION, "a delayed message has this position, and no transaction");
        return;
    }
    resume(s, cmd);
    if (s->result.code == 0)
        needed_move(s, cmd->position, e->messages_pos);
}

/* ---- the table ---- */

static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct half h = {.position = rd_be64(key)};
    h.due_ms = rd_le64(value);
    h.queue_offset = rd_le64(value);
    h.since_ms = rd_le64(value);
    h.missed_ms = rd_le64(value);
    h.size = rd_le32(value);
    h.checks = rd_le32(value);
    struct str group = rd_str(value, rd_left(value));
    if (key->bad || rd_left(key) > 0 || value->bad || !group_name_ok(group))
        return ERR_DAMAGED;
    half_add(s, &h, group);
    needed_add(s, h.position);
    return add_to_agenda(s, &h) ? 0 : ERR_DAMAGED;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = s->half_count;
    for (uint32_t i = 0; i < HALF_TABLES; i++) {
        for (const struct half_rec *rec = s->halves[i]; rec; rec = rec->hh.next) {
            uint64_t h = digest_u64(digest_u64(DIGEST_SEED, rec->h.position), rec->h.queue_offset);
            h = digest_u64(digest_u64(digest_u64(h, rec->h.checks), rec->h.due_ms), rec->h.missed_ms);
            h = digest_u64(h, rec->h.since_ms);
            sum += digest_bytes(h, rec->h.group, strlen(rec->h.group));
        }
    }
    return sum;
}

static void release(struct state *s)
{
    for (uint32_t i = 0; i < HALF_TABLES; i++)
        while (s->halves[i])
            half_free(s, s->halves[i]);
    timeline_release(&s->half_order);
    ranking_release(&s->half_ranking);
}

const struct table halves_table = {
    .letter = 'h',
    .name = "transactions",
    .commands = {{CMD_HALF_PUT, LEVEL_AGENDA, COMMAND(half_put), true, apply_put},
                 {CMD_HALVES_CHECK, LEVEL_AGENDA, COMMAND(halves_check), false, apply_check},
                 {CMD_HALF_END, LEVEL_AGENDA, COMMAND(half_end), true, apply_end},
                 {CMD_HALF_RESUME, LEVEL_AGENDA, COMMAND(half_resume), false, apply_resume},
                 {CMD_HALF_RESTORE, LEVEL_REPEATS, COMMAND(half_resume), true, apply_restore}},
    .load = load,
    .digest = digest,
    .flush = flush,
    .release = release,
};

/* ---- reading ---- */

const struct half *state_half(const struct state *s, uint64_t position)
{
    const struct half_rec *rec = half_find(s, position);
    return rec ? &rec->h : NULL;
}

uint32_t state_halves(const struct state *s, uint64_t from, const struct half **halves, uint32_t max)
{
    struct due items[HALVES_AT_ONCE];
    uint32_t n = timeline_from(&s->half_order, 0, from, items, max < HALVES_AT_ONCE ? max : HALVES_AT_ONCE);
    for (uint32_t i = 0; i < n; i++)
        halves[i] = state_half(s, items[i].position);
    return n;
}

uint32_t state_half_count(const struct state *s)
{
    return s->half_count;
}

uint64_t state_half_bytes(const struct state *s)
{
    return s->half_bytes;
}

uint32_t state_half_count_of(const struct state *s, struct str group)
{
    const struct half_group *g = group_find(s, group);
    return g ? g->halves.count : 0;
}

uint32_t state_half_group_count(const struct state *s)
{
    return HASH_COUNT(s->half_groups);
}

const char *state_half_group(const struct state *s, uint32_t place, uint32_t *halves)
{
    if (place >= s->half_ranking.count)
        return NULL;
    const struct half_group *g = (const struct half_group *)(const void *)s->half_ranking.items[place];
    *halves = g->halves.count;
    return g->name;
}
