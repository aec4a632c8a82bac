/* rig_group.h - the part of rig.h that plays the Raft group: node, store, the other replica, and who leads. */
#ifndef TESTS_UNIT_FRONT_RIG_GROUP_H
#define TESTS_UNIT_FRONT_RIG_GROUP_H

#include "broker/pipeline/request/gate.h"
#include "broker/state/readers/readers.h"
#include "proto/command.pb-c.h"
#include "tests/unit/broker/process/rig_state.h"

/* ---- node and store ---- */

/* The reader tracker drops rows by the clock. Such an entry would come at any point of a test that counts entries. */
static inline bool rig_is_reader_sweep(uint32_t kind, const struct buf *buf)
{
    if (kind != CMD_READERS_CHANGE)
        return false;
    Ledgermq__Command__ReadersChange *command = ledgermq__command__readers_change__unpack(
        NULL, buf->len - DL_RECORD_HEAD, buf->data + DL_RECORD_HEAD);
    ck_assert_ptr_nonnull(command);
    bool only_drops = true;
    for (size_t i = 0; i < command->n_changes; i++)
        only_drops = only_drops && command->changes[i]->action == READER_DROP;
    ledgermq__command__readers_change__free_unpacked(command, NULL);
    return only_drops;
}

int dl_node_propose(struct dl_node *n, uint32_t kind, struct buf *buf, struct dl_waiter *w)
{
    int rc = !rig.serving || rig.transferring ? ERR_NOT_LEADER : rig.refuse;
    (void)n;
    if (!rig.drops_readers && rig_is_reader_sweep(kind, buf)) {
        rig.sweeps_refused++;
        rc = ERR_BUSY;
    }
    if (!rig.ticks && kind == CMD_RETENTION_TICK)
        rc = ERR_BUSY;
    if (rc != 0) {
        buf_unref(buf);
        return rc;
    }
    ck_assert_uint_lt(rig.pending_count, PENDING_MAX);
    rig.pending[rig.pending_count++] = (struct proposed){kind, buf, w};
    rig.proposed++;
    if (w)
        w->index = rig.index + rig.pending_count;
    return 0;
}

bool dl_node_can_amend(const struct dl_node *n, const struct dl_waiter *w)
{
    (void)n;
    return rig.is_one_turn && rig.pending_count > 0 && rig.pending[rig.pending_count - 1].waiter == w;
}

void dl_node_amend(struct dl_node *n, struct dl_waiter *w, uint32_t kind, struct buf *buf)
{
    ck_assert(dl_node_can_amend(n, w));
    struct proposed *last = &rig.pending[rig.pending_count - 1];
    buf_ref(buf);
    buf_unref(last->buf);
    *last = (struct proposed){kind, buf, w};
}

bool dl_node_is_transferring(const struct dl_node *n)
{
    (void)n;
    ck_assert_msg(!rig.gone, "the node is asked after it was freed");
    return rig.transferring;
}

bool dl_node_has_room(const struct dl_node *n, uint32_t len)
{
    (void)n;
    return rig.room_bytes == 0 || len <= rig.room_bytes;
}

void dl_node_forget(struct dl_node *n, struct dl_waiter *w)
{
    (void)n;
    for (uint32_t i = 0; i < rig.pending_count; i++) {
        if (rig.pending[i].waiter == w)
            rig.pending[i].waiter = NULL;
    }
}

bool dl_node_can_read(struct dl_node *n)
{
    (void)n;
    bool valid = rig.serving && rig.lease;
    if (rig.lease_looks > 0 && --rig.lease_looks == 0)
        rig.lease = false;
    return valid;
}

/* What the node's status says of its log. It is zero unless a test sets it. */
static struct {
    dl_term_t term;
    dl_index_t applied, last;
} rig_node;

void dl_node_status(const struct dl_node *n, struct dl_node_status *status)
{
    (void)n;
    ck_assert_msg(!rig.gone, "the node is asked after it was freed");
    *status = (struct dl_node_status){.serving = rig.serving, .proposals_waiting = rig.pending_count};
    status->core.transferring = rig.transferring;
    status->core.joined = true;
    status->core.term = rig_node.term;
    status->core.last = rig_node.last;
    status->applied = rig_node.applied;
    status->replaying = rig.replaying;
    status->caught_up = !rig.replaying;
}

void dl_node_set_disk_full(struct dl_node *n, bool full)
{
    (void)n;
    (void)full;
}

void dl_node_set_rank(struct dl_node *n, enum dl_rank rank)
{
    (void)n, (void)rank;
}

int dl_node_transfer(struct dl_node *n, dl_peer_t peer)
{
    (void)n;
    return peer == OTHER ? 0 : ERR_INVALID;
}

int dl_node_change_members(struct dl_node *n, const struct dl_change *change, bool *done, struct err *err)
{
    (void)n, (void)change, (void)err;
    *done = true;
    return 0;
}

uint32_t dl_node_members_level(const struct dl_node *n)
{
    (void)n;
    return rig.members_level;
}

bool dl_node_peer_view(const struct dl_node *n, dl_peer_t peer, struct dl_peer_view *view)
{
    (void)n;
    *view = (struct dl_peer_view){
        .match = rig.match, .joined = !rig.blank, .last_ack_ms = rig.other_up ? loop_now_ms(rig.f.loop) : 0};
    if (peer != OTHER)
        *view = (struct dl_peer_view){0};
    return peer == OTHER || peer == rig.silent;
}

bool dl_node_is_passive(const struct dl_node *n)
{
    (void)n;
    return false;
}

struct dl_lag dl_node_lag_of(const struct dl_node *n, dl_index_t match)
{
    (void)n, (void)match;
    return (struct dl_lag){0};
}

int dl_node_switch_site(struct dl_node *n, const struct dl_site *site, bool *done, struct err *err)
{
    (void)site;
    return dl_node_change_members(n, NULL, done, err);
}

int dl_node_promote(struct dl_node *n, const struct dl_site *site, uint64_t wall_ms, struct err *err)
{
    (void)n, (void)site, (void)wall_ms;
    return err_set(err, ERR_BUSY, "a leader is heard");
}

void dl_node_learn_promotion(struct dl_node *n, const struct dl_promotion *promotion)
{
    (void)n, (void)promotion;
}

const struct dl_promotion *dl_node_promotion(const struct dl_node *n)
{
    (void)n;
    return &rig.f.members->promotion;
}

void dl_node_trim(struct dl_node *n, dl_index_t index)
{
    (void)n;
    ck_assert_uint_gt(index, rig.trimmed);
    ck_assert_uint_le(index, state_checkpointed(rig.f.state));
    rig.trimmed = index;
}

/* Later ones count as a part of this one's segment. */
static dl_index_t last_placed_entry(void)
{
    return rig.index < ENTRIES_MAX ? rig.index : ENTRIES_MAX - 1;
}

dl_index_t dl_store_first_at(const struct dl_store *s, dl_pos_t pos)
{
    (void)s;
    dl_index_t index = last_placed_entry();
    while (index > 0 && rig.entry_at[index] > pos)
        index--;
    return pos >= rig.log_len ? rig.index + 1 : index;
}

dl_pos_t dl_store_segment_of(const struct dl_store *s, dl_index_t index)
{
    (void)s;
    return index > rig.index ? rig.log_len : rig.entry_at[index < ENTRIES_MAX ? index : last_placed_entry()];
}

void dl_store_view(const struct dl_store *s, struct dl_store_view *view)
{
    (void)s;
    *view = (struct dl_store_view){.begin = rig.trimmed,
                                   .last = rig.index,
                                   .persisted = rig.index - rig.not_on_disk,
                                   .begin_pos = rig.entry_at[rig.trimmed],
                                   .end_pos = rig.log_len + rig.log_elsewhere};
}

/* Only those that are proposed and not committed. */
int dl_store_entry(struct dl_store *s, dl_index_t index, struct dl_entry *e)
{
    (void)s;
    ck_assert(index > rig.index && index <= rig.index + rig.pending_count);
    const struct proposed *p = rig.pending;
    dl_pos_t pos = rig.log_len;
    for (dl_index_t i = rig.index + 1; i < index; i++)
        pos += p++->buf->len;
    *e = (struct dl_entry){
        .index = index, .term = 1, .pos = pos, .kind = p->kind, .len = p->buf->len, .buf = buf_ref(p->buf)};
    return 0;
}

void dl_store_space(struct dl_store *s, struct dl_space *space)
{
    (void)s;
    ck_assert_msg(!rig.gone, "the store is asked after it was closed");
    *space = rig.space;
}

void dl_store_note_checkpoint(struct dl_store *s, dl_index_t index)
{
    (void)s, (void)index;
}

void dl_store_suspect(struct dl_store *s, dl_pos_t pos)
{
    (void)s, (void)pos;
}

/* This log has no records to search. */
void dl_locate(struct dl_store *s, dl_pos_t position, dl_index_t last, dl_locate_fn done, void *arg)
{
    (void)s;
    (void)position;
    (void)last;
    done(arg, NULL);
}

int dl_store_load(struct dl_store *s, dl_index_t first, uint32_t max_bytes, dl_store_load_fn done, void *arg)
{
    (void)s, (void)first, (void)max_bytes, (void)done, (void)arg;
    return ERR_NOT_FOUND;
}

void dl_store_look(struct dl_store *s)
{
    (void)s;
}

int dl_store_read(struct dl_store *s, dl_pos_t pos, uint32_t len, uint8_t *dst, bool *from_file)
{
    (void)s;
    if (pos < rig.entry_at[rig.trimmed] || pos + len > rig.log_len)
        return ERR_NOT_FOUND;
    if (rig.cold)
        return ERR_AGAIN;
    if (rig.page_cache)
        *from_file = true;
    memcpy(dst, rig.log + pos, len);
    return 0;
}

uint32_t dl_store_read_ranges(struct dl_store *s, struct dl_range *ranges, uint32_t count, bool *from_file)
{
    uint32_t missing = 0;
    for (uint32_t i = 0; i < count; i++)
        if (dl_store_read(s, ranges[i].pos, ranges[i].len, ranges[i].dst, from_file) != 0)
            ranges[missing++] = ranges[i];
    return missing;
}

int dl_store_read_async(struct dl_store *s, const struct dl_range *ranges, uint32_t count,
                        void (*done)(void *arg, int err), void *arg)
{
    (void)s;
    if (rig.read_refuse)
        return rig.read_refuse;
    ck_assert_ptr_null(rig.read_done);
    rig.read_fails = false;
    for (uint32_t i = 0; i < count; i++) {
        memcpy(ranges[i].dst, rig.log + ranges[i].pos, ranges[i].len);
        rig.read_fails |= rig.unreadable && ranges[i].pos == rig.unreadable;
    }
    rig.read_done = done;
    rig.read_arg = arg;
    return 0;
}

/* A turn has 2 ms of real time for pieces (common/runtime/pieces.h): on a busy machine even short work needs further
 * turns. */
static inline bool rig_pieces_wait(void)
{
    return rig.f.pieces && !rig.f.pieces->running && !TAILQ_EMPTY(&rig.f.pieces->waiting);
}

/* The disk has read what it was asked for. It may be asked again at once. */
static inline void rig_read_done(int err)
{
    while (!rig.read_done && rig_pieces_wait())
        loop_turn(rig.f.loop, 0);
    void (*done)(void *arg, int err) = rig.read_done;
    ck_assert_ptr_nonnull(done);
    rig.read_done = NULL;
    done(rig.read_arg, err);
}

/* Take the oldest proposal out; its waiter may be NULL. */
static inline struct proposed rig_take(void)
{
    struct proposed p = rig.pending[0];
    ck_assert_uint_gt(rig.pending_count, 0);
    memmove(rig.pending, rig.pending + 1, --rig.pending_count * sizeof p);
    return p;
}

/* Commit and apply everything proposed so far; returns how many. */
static inline uint32_t rig_commit(void)
{
    static const struct state_result refused = {
        .code = RC_SYSTEM_ERROR, .remark = "refused", .mask = {UINT64_MAX}};
    uint32_t count = rig.pending_count;
    for (uint32_t i = 0; i < count; i++) {
        struct proposed p = rig_take();
        struct dl_entry e = {.index = ++rig.index,
                             .term = rig.term > 0 ? rig.term : 1,
                             .pos = rig.log_len,
                             .kind = p.kind,
                             .len = p.buf->len,
                             .buf = p.buf};
        const struct state_result *result;
        ck_assert_uint_le(rig.log_len + p.buf->len, LOG_BYTES_MAX);
        if (rig.index < ENTRIES_MAX)
            rig.entry_at[rig.index] = rig.log_len;
        memcpy(rig.log + rig.log_len, p.buf->data, p.buf->len);
        rig.log_len += p.buf->len;
        result =
            state_apply(rig.f.state, dl_entry_place(&e), e.kind, dl_entry_body(&e), dl_entry_body_len(&e));
        if (rig.apply_refuses)
            result = &refused;
        if (p.waiter)
            p.waiter->done(p.waiter, 0, &e, result);
        buf_unref(p.buf);
    }
    if (count > 0)
        modules_on_applied(&rig.m);
    return count;
}

/* Everything proposed so far ends with err. */
static inline void rig_lose(int err)
{
    for (uint32_t count = rig.pending_count; count > 0; count--) {
        struct proposed p = rig_take();
        buf_unref(p.buf);
        if (p.waiter)
            p.waiter->done(p.waiter, err, NULL, NULL);
    }
}

/* ---- the other replica ---- */

static inline bool rig_agrees_at_once(const struct dl_relay *relay, dl_relay_fn fn, void *arg)
{
    struct remoting_cmd cmd = {0};
    struct err err;
    bool agrees = !rig.relays_settings && relay->term == 0 &&
                  remoting_decode((const uint8_t *)relay->frame.p, relay->frame.len, &cmd, &err) == 0 &&
                  cmd.code == RETENTION_SETTINGS;
    if (agrees) {
        struct remoting_out out;
        struct buf *frame;
        remoting_response(&out, &cmd, RC_SUCCESS, STR(""));
        ck_assert_int_eq(remoting_encode(&out, NULL, 0, &frame), 0);
        fn(arg, 0, frame->data, frame->len);
        buf_unref(frame);
    }
    remoting_release(&cmd);
    return agrees;
}

static inline int rig_relay(void *impl, dl_peer_t peer, const struct dl_relay *relay, uint32_t timeout_ms,
                            dl_relay_fn fn, void *arg)
{
    (void)impl;
    ck_assert_uint_eq(peer, OTHER);
    if (rig_agrees_at_once(relay, fn, arg))
        return 0;
    if (rig.relay_refuse)
        return rig.relay_refuse;
    ck_assert_uint_lt(rig.relay_count, RELAYS_SEEN);
    ck_assert(str_copy(relay->client_id, rig.relayed_client, sizeof rig.relayed_client));
    rig.relays[rig.relay_count++] = (struct relay){.fn = fn,
                                                   .arg = arg,
                                                   .frame = buf_copy(relay->frame.p, relay->frame.len),
                                                   .repeated = relay->repeated,
                                                   .timeout_ms = timeout_ms,
                                                   .left_ms = relay->left_ms};
    return 0;
}

static inline void rig_relay_reply(void *impl, uint64_t ticket, int err, struct buf *head, struct buf *body)
{
    (void)impl;
    ck_assert_uint_lt(ticket, RELAYS_SEEN);
    rig.ticket_err[ticket] = err;
    rig.ticket_replies[ticket]++;
    buf_unref(rig.ticket_answer[ticket]);
    rig.ticket_answer[ticket] = head;
    buf_unref(body);
}

static inline bool rig_is_up(void *impl, dl_peer_t peer)
{
    (void)impl;
    return peer == OTHER && rig.other_up;
}

/* One relay ends; the others keep their order. */
static inline void rig_relay_ends_at(uint32_t at, int err)
{
    struct relay r = rig.relays[at];
    ck_assert_uint_lt(at, rig.relay_count);
    memmove(&rig.relays[at], &rig.relays[at + 1], (--rig.relay_count - at) * sizeof r);
    buf_unref(r.frame);
    r.fn(r.arg, err, NULL, 0);
}

/* The newest relay ends. */
static inline void rig_relay_ends(int err, const char *frame, uint32_t len)
{
    struct relay r;
    ck_assert_uint_gt(rig.relay_count, 0);
    r = rig.relays[--rig.relay_count];
    buf_unref(r.frame);
    r.fn(r.arg, err, (const uint8_t *)frame, len);
}

/* ---- role ---- */

static inline void rig_role(bool serving, dl_peer_t leader)
{
    struct dl_node_status status = {.serving = serving};
    rig.serving = rig.lease = serving;
    status.core.leader = leader;
    status.core.term = gate_role(rig.f.gate)->term + 1;
    modules_on_changed(&rig.m, &status);
}

#endif
