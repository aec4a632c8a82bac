/*
 * redelivery.c - see redelivery.h.
 *
 * The places of several queues may alternate. So a read takes all that follow each other in one queue, and each is
 * copied when its turn comes.
 */
#include "broker/messaging/redelivery/redelivery.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/messaging/consume/gather.h"
#include "broker/messaging/consume/harvest.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/message/retry.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/leases/leases.h"
#include "broker/state/light/config.h"
#include "broker/state/migration/migration.h"
#include "broker/state/readers/readers.h"
#include "broker/state/tables/dispositions.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/browse.h"
#include "common/protocol/codes.h"
#include "common/protocol/compress.h"
#include "common/protocol/topic_config.h"
#include "proto/command.pb-c.h"

#define ENTRY_BYTES \
    (1u << 20) /* An entry ends before the copy that would pass this, unless that is its first. */
#define READ_BYTES (4u << 20) /* No further read begins once so much has been read. */

#define NEVER_READ_RETRIES                                                                                 \
    "none of its consumers has ever read retries, as pull and lite pull consumers do not; if it has push " \
    "or POP consumers, start one"

/* These describe a message. The other bits say how it was sent, and would mislead about its copy. */
#define KEPT_FLAGS (0xFFFF & ~SYS_TRANSACTION)

struct item {
    uint64_t offset;
    uint32_t queue_id;
    uint32_t copy_at; /* Its copy begins here among the copies. */
    struct buf *read; /* The item has a reference to the bytes in which its message is, or NULL ... */
    uint32_t read_at; /* ... and that begins here. */
    char outcome;     /* enum redelivery_outcome, or 0 */
    char id[OFFSET_ID_MAX + 1];
};

struct redelivery {
    struct redeliveries *all;
    struct pending *request;
    struct redelivery_run run; /* `source` is looked up anew in each turn. */
    uint32_t source_uid;
    char group[GROUP_NAME_MAX + 1], source[TOPIC_NAME_MAX + 1], target[TOPIC_NAME_MAX + 1];
    char mark[32]; /* the value of PROP_REDELIVERY */
    struct buf *new_body;
    struct bld copies;
    uint64_t now_ms;
    size_t read_bytes;
    bool is_reading, is_in_loop;
    struct err failure; /* Why the next item cannot be read. */
    uint32_t count, taken;
    struct item items[];
};

/* ---- who reads retries ---- */

static bool has_popped(const struct state *s, struct str group, const struct topic *t)
{
    for (uint32_t id = 0; id < t->queue_count; id++)
        if (state_lease_queue(s, group, t, id))
            return true;
    return false;
}

static bool has_read_retries(const struct state *s, struct str group, const struct topic *retries)
{
    return retries && state_has_offsets(s, group, retries);
}

static bool has_skipped(const struct state *s, struct str group, const struct topic *t)
{
    for (uint32_t id = 0; id < t->queue_count; id++)
        if (state_disposition_count(s, &(struct disposition_queue){group, t, id}, DISPOSITION_SKIPPED, 0,
                                    UINT64_MAX) > 0)
            return true;
    return false;
}

/* Consumers that give messages back also read retries. But a skip makes dead letters for any group. */
static const char *fault_of_stopped_group(struct state *s, struct str group, const struct topic *retries)
{
    if (has_read_retries(s, group, retries))
        return NULL;
    bool pops = false, has_skips = false;
    struct walk walk;
    state_walk_progress_of_group(s, group, &walk);
    while (!pops && walk_peek(&walk)) {
        const struct topic *t = ((const struct progress *)walk_next(&walk))->topic;
        pops = has_popped(s, group, t);
        has_skips |= has_skipped(s, group, t);
    }
    walk_end(&walk);
    return has_skips && !pops ? NEVER_READ_RETRIES : NULL;
}

static const char *fault_of_members(const struct front *f, const struct client_group *members,
                                    struct str retry_topic)
{
    if (members->model.broadcasting)
        return "its consumers broadcast, and read no retries";
    if (clients_subscription(members, retry_topic))
        return NULL;
    if (strcmp(members->model.consume_type, "CONSUME_ACTIVELY") == 0)
        return "its consumers are pull or lite pull consumers, which read no retries";
    return state_level(f->state) < LEVEL_OWED ? "its consumers read retries only from feature level 21 on"
                                              : NULL;
}

static const char *fault_of_replay(const struct state *s, const struct client_group *members,
                                   struct str group, const struct topic *source, const struct topic *retries)
{
    if (state_banned(s, group, source))
        return "it is forbidden to read that topic";
    if (members && clients_subscription(members, str_of(source->name)))
        return NULL;
    if (has_popped(s, group, source))
        return NULL;
    if (members && clients_subscribes(members))
        return "its consumers do not subscribe to that topic";
    const struct known_reader *row =
        state_reader(s, &(struct reader_id){source->uid, STR(""), group, STR("")});
    if (row && row->members)
        return "its consumers broadcast, and read no retries";
    if (!row && !state_has_offsets(s, group, source))
        return "it has never consumed that topic";
    return has_read_retries(s, group, retries) ? NULL : NEVER_READ_RETRIES;
}

int redelivery_check_group(const struct front *f, struct str group, const struct topic *source,
                           struct err *err)
{
    char name[TOPIC_NAME_MAX + 1];
    snprintf(name, sizeof name, "%s%.*s", RETRY_PREFIX, (int)group.len, group.p);
    const struct topic *retries = state_topic(f->state, str_of(name));
    const struct client_group *members = clients_group(f->clients, CLIENT_CONSUMER, group);
    const char *fault = NULL;
    if (lite_group_config(state_group(f->state, group)).topic[0] != '\0')
        fault = "it consumes lite topics, and reads no retry topic";
    else if (retries && (retries->perm & PERM_READ_WRITE) != PERM_READ_WRITE)
        fault = "its retry topic is not both readable and writable";
    else if (members)
        fault = fault_of_members(f, members, str_of(name));
    bool are_letters = source && topic_has_letters_of(source, group);
    if (!fault && are_letters && !members)
        fault = fault_of_stopped_group(f->state, group, retries);
    if (!fault && source && !are_letters)
        fault = fault_of_replay(f->state, members, group, source, retries);
    if (!fault)
        return 0;
    return err_set(err, ERR_INVALID, "group %.*s would not get the messages: %s%s", (int)group.len, group.p,
                   fault, are_letters ? ". mqadmin dlq resend --topic reaches all groups of a topic" : "");
}

void redelivery_start_lag(const struct front *f, struct gather *gather, struct str group,
                          struct str retry_topic)
{
    uint64_t min, max, offset;
    if (gather_offset(gather, group, retry_topic, 0, &offset) != 0 &&
        state_queue_bounds(f->state, retry_topic, 0, &min, &max) == 0 &&
        gather_commit(gather, group, retry_topic, 0, min, NULL, NULL) == 0)
        gather_note_start(gather, group, retry_topic, 0);
}

/* ---- the end ---- */

static void release_reads(struct redelivery *r)
{
    for (struct item *i = r->items; i < r->items + r->count; i++) {
        buf_unref(i->read);
        i->read = NULL;
    }
}

static void end(struct redelivery *r)
{
    gate_end(r->request);
    r->all->under_way--;
    release_reads(r);
    buf_unref(r->new_body);
    bld_drop(&r->copies);
    free(r);
}

/* The copies lie in the log from `position` on. */
static void answer(struct redelivery *r, uint64_t position)
{
    const struct front *f = r->all->f;
    struct bld lines = bld_of(SIZE_MAX);
    for (const struct item *i = r->items; i < r->items + r->taken; i++) {
        bld_bytes(&lines, &i->outcome, 1);
        bld_str(&lines, str_of(i->id));
        if (i->outcome == REDELIVERY_STORED) {
            char id[1 + MESSAGE_ID_CHARS + 1] = " ";
            message_id_format(&f->store_host, state_client_position(f->state, position + i->copy_at), id + 1);
            bld_str(&lines, str_of(id));
        }
        bld_str(&lines, STR("\n"));
    }
    reply_body(&r->request->reply, &lines);
    end(r);
}

static void on_applied(void *redelivery, int err, const struct dl_entry *, const struct state_result *result)
{
    struct redelivery *r = redelivery;
    if (gate_reply_if_failed(&r->request->reply, err, result))
        end(r);
    else
        answer(r, result->position);
}

static void propose_copies(struct redelivery *r)
{
    const struct front *f = r->all->f;
    uint32_t queues[PLACES_MAX];
    uint64_t offsets[PLACES_MAX];
    Ledgermq__Command__Redelivery command = LEDGERMQ__COMMAND__REDELIVERY__INIT;
    command.group = r->group;
    command.source_uid = r->source_uid;
    command.replay_id = r->run.id;
    command.round = r->run.round;
    command.is_again = r->run.is_again;
    command.queues = queues;
    command.offsets = offsets;
    for (const struct item *i = r->items; i < r->items + r->taken; i++)
        if (i->outcome == REDELIVERY_STORED) {
            queues[command.n_queues++] = i->queue_id;
            offsets[command.n_offsets++] = i->offset;
        }
    uint8_t *room;
    struct buf *entry = propose_pack_carrying(f->proposals, &command.base, r->copies.b->len, &room);
    copy_to(room, buf_str(r->copies.b));
    bld_drop(&r->copies);
    release_reads(r);
    redelivery_start_lag(f, r->all->group_progress->gather, r->run.group, str_of(r->target));
    propose_buf(f->proposals, CMD_REDELIVERY, entry, on_applied, r);
}

/* ---- one copy ---- */

/* An imported message may have been stored at an IPv6 address, which `m` does not have. */
static void write_offset_id(struct item *i, const struct message *m)
{
    struct rd left = rd_of(i->read->data + i->read_at, m->total_size);
    struct stored s;
    if (m->store.sin_port == 0 && stored_next(&left, &s, &(struct err){0}) == 0)
        offset_id_format(s.store_ip, s.store_ip_len, s.store_port, m->position, i->id);
    else
        message_id_format(&m->store, m->position, i->id);
}

/* Returns false if the entry has no room for it. */
static bool add_copy(struct redelivery *r, struct item *i)
{
    struct message m;
    ENSURE(message_decode(i->read->data + i->read_at, i->read->len - i->read_at, false, &m) == 0);
    write_offset_id(i, &m);
    bool is_letter = topic_has_letters_of(r->run.source, r->run.group);
    if (is_letter && !retry_names_topic(&m)) {
        i->outcome = REDELIVERY_NO_TOPIC;
        return true;
    }
    uint8_t text[MESSAGE_PROPERTIES_MAX];
    struct str properties = retry_redelivered_properties(&m, i->id, r->mark, text);
    /* A dead letter has all that its consumer needs, and an idempotence table has not seen it finished. */
    if (!properties.p && !is_letter) {
        i->outcome = REDELIVERY_TOO_LARGE;
        return true;
    }
    m.properties = properties.p ? properties : m.properties;
    m.topic = str_of(r->target);
    m.queue_id = m.reconsume_times = 0;
    m.queue_offset = m.position = m.prepared_offset = 0;
    m.sys_flag &= KEPT_FLAGS;
    m.store_ms = r->now_ms;
    m.store = r->all->f->store_host;
    if (r->new_body) {
        m.body = buf_str(r->new_body);
        m.sys_flag &= ~(SYS_COMPRESSED | SYS_COMPRESSION_MASK);
    }
    size_t size = message_size(&m), used = buf_str(r->copies.b).len;
    ENSURE(size > 0);
    if (used > 0 && used + size > ENTRY_BYTES)
        return false;
    (r->new_body ? message_encode : message_write)(&m, bld_room(&r->copies, size));
    i->copy_at = (uint32_t)used;
    i->outcome = REDELIVERY_STORED;
    return true;
}

/* ---- reading ---- */

static void go_on(struct redelivery *r);

static void end_read(void *redelivery, int err)
{
    struct redelivery *r = redelivery;
    if (err)
        err_set(&r->failure, err, "its index cannot be read: %s", err_text(err));
    r->is_reading = false;
    if (!r->is_in_loop)
        go_on(r);
}

/* An offset that the read has passed without a message has expired, or was compacted. */
static void share_out(struct redelivery *r, const struct crop *crop)
{
    uint32_t queue_id = r->items[r->taken].queue_id, at = 0;
    struct str left = crop->count > 0 ? buf_str(crop->body) : STR("");
    for (struct item *i = r->items + r->taken; i < r->items + r->count; i++) {
        if (i->queue_id != queue_id)
            continue;
        if (i->offset >= crop->next)
            break;
        if (at < left.len && get_be64(left.p + at + MESSAGE_QUEUE_OFFSET_AT) == i->offset) {
            i->read = buf_ref(crop->body);
            i->read_at = at;
            at += get_be32(left.p + at);
        } else {
            i->outcome = REDELIVERY_EXPIRED;
        }
    }
    r->read_bytes += left.len;
}

static void on_read(void *redelivery, const struct crop *crop)
{
    struct redelivery *r = redelivery;
    const struct item *first = &r->items[r->taken];
    if (crop->err == ERR_AGAIN) {
        if (state_load_rows(r->all->f->state, str_of(r->source), first->queue_id, crop->next, end_read, r) ==
            0)
            return;
        err_set(&r->failure, ERR_BUSY, "too many index blocks are being read");
    } else if (crop->err != 0 || crop->next <= first->offset) {
        err_set(&r->failure, crop->err ? crop->err : ERR_BUSY, "%s", crop->what);
    } else {
        share_out(r, crop);
    }
    end_read(r, 0);
}

static void begin_read(struct redelivery *r)
{
    const struct item *first = &r->items[r->taken];
    uint64_t end_offset = first->offset;
    for (const struct item *i = first; i < r->items + r->count; i++) {
        if (i->queue_id != first->queue_id)
            continue;
        if (i->offset != end_offset)
            break;
        end_offset++;
    }
    r->is_reading = true;
    harvest_start(r->all->f, r->all->group_progress,
                  &(struct harvest_order){.group = STR(BROWSE_GROUP),
                                          .topic = str_of(r->source),
                                          .topic_uid = r->source_uid,
                                          .queue_id = first->queue_id,
                                          .from = first->offset,
                                          .end = end_offset,
                                          .count_max = (uint32_t)(end_offset - first->offset),
                                          .done = on_read,
                                          .arg = r});
}

/* Takes the next item, or begins to read it. Returns false if the entry is complete. */
static bool take_next(struct redelivery *r)
{
    const struct state *s = r->all->f->state;
    struct item *i = &r->items[r->taken];
    uint64_t min, max;
    if (state_is_redelivered(s, &r->run, i->queue_id, i->offset)) {
        i->outcome = REDELIVERY_REPEATED;
    } else if (i->read) {
        if (!add_copy(r, i))
            return false;
    } else if (i->outcome != 0 || state_queue_bounds(s, str_of(r->source), i->queue_id, &min, &max) != 0 ||
               i->offset < min) {
        i->outcome = REDELIVERY_EXPIRED;
    } else {
        if (r->read_bytes >= READ_BYTES)
            return false;
        begin_read(r);
        return true;
    }
    r->taken++;
    return true;
}

/* A read may end from within its start, so this loops instead of being called again. */
static void go_on(struct redelivery *r)
{
    const struct front *f = r->all->f;
    if (f->stopped || !gate_can_write(f->gate)) {
        gate_reply_failed(&r->request->reply, ERR_NOT_LEADER);
        end(r);
        return;
    }
    r->run.source = state_topic_by_uid(f->state, r->source_uid);
    if (!r->run.source) {
        reply_code(&r->request->reply, RC_TOPIC_NOT_EXIST, "topic %s has been deleted", r->source);
        end(r);
        return;
    }
    r->is_in_loop = true;
    while (!r->is_reading && r->failure.code == 0 && r->taken < r->count && take_next(r)) {
    }
    r->is_in_loop = false;
    if (r->is_reading)
        return;
    if (r->copies.b) {
        propose_copies(r);
    } else if (r->taken > 0) {
        answer(r, 0);
    } else {
        reply_code(&r->request->reply, r->failure.code == ERR_BUSY ? RC_SYSTEM_BUSY : RC_SYSTEM_ERROR,
                   "offset %" PRIu64 " of queue %u of topic %s cannot be read: %s", r->items->offset,
                   r->items->queue_id, r->source, r->failure.text);
        end(r);
    }
}

void redelivery_start(struct redeliveries *all, struct pending *request, const struct redelivery_run *run,
                      struct str places, struct str new_body)
{
    uint32_t count = (uint32_t)(places.len / PLACE_BYTES);
    ENSURE(count > 0 && count <= PLACES_MAX && all->under_way < REDELIVERIES_MAX);
    struct redelivery *r = mem_new(1, sizeof *r + count * sizeof r->items[0]);
    *r = (struct redelivery){.all = all,
                             .request = request,
                             .run = *run,
                             .source_uid = run->source->uid,
                             .new_body = new_body.len > 0 ? buf_copy(new_body.p, new_body.len) : NULL,
                             .copies = bld_of(SIZE_MAX),
                             .now_ms = clock_wall_ms(),
                             .count = count};
    ENSURE(str_copy(run->group, r->group, sizeof r->group));
    r->run.group = str_of(r->group);
    memcpy(r->source, run->source->name, run->source->name_len + 1);
    snprintf(r->target, sizeof r->target, "%s%s", RETRY_PREFIX, r->group);
    snprintf(r->mark, sizeof r->mark, "%" PRIx64 "-%u", run->id, run->round);
    for (size_t i = 0; i < count; i++) {
        r->items[i].queue_id = get_be32(places.p + i * PLACE_BYTES);
        r->items[i].offset = get_be64(places.p + i * PLACE_BYTES + 4);
    }
    all->under_way++;
    go_on(r);
}
