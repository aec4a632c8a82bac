/*
 * wire.c - frames of replica connections, see wire.h.
 *
 * Invariant: decoding takes no memory from the heap. Messages are unpacked into an arena on the stack, so
 * hostile headers (many unknown fields, long strings) end as "malformed" when it is full, whatever their
 * lengths say.
 */
#include "dledger/net/wire.h"

#include "common/base/bytes.h"
#include "dledger/net/transport.h"

#define ARENA_BYTES 8192u
#define ARENA_ALIGN 16u

struct arena {
    size_t used;
    _Alignas(ARENA_ALIGN) uint8_t bytes[ARENA_BYTES];
};

static void *arena_alloc(void *data, size_t size)
{
    struct arena *a = data;
    if (size > ARENA_BYTES - a->used)
        return NULL;
    void *p = a->bytes + a->used;
    size_t rounded = (size + ARENA_ALIGN - 1) & ~(size_t)(ARENA_ALIGN - 1);
    a->used = rounded > ARENA_BYTES - a->used ? ARENA_BYTES : a->used + rounded;
    return p;
}

static void arena_free(void *data, void *p)
{
    (void)data, (void)p;
}

uint32_t wire_agree(uint32_t oldest, uint32_t newest)
{
    uint32_t format = newest < WIRE_FORMAT ? newest : WIRE_FORMAT;
    return format >= WIRE_FORMAT_OLDEST && format >= oldest ? format : 0;
}

void wire_check_methods(void)
{
    static const char *const names[WIRE_METHODS] = {"Hello", "Ping", "Vote",  "Push",     "TimeoutNow",
                                                    "Relay", "Have", "Fetch", "Promotion"};
    ENSURE(ledgermq__dledger__replica__descriptor.n_methods == WIRE_METHODS);
    for (uint32_t i = 0; i < WIRE_METHODS; i++)
        ENSURE(strcmp(ledgermq__dledger__replica__descriptor.methods[i].name, names[i]) == 0);
}

int wire_parse(const uint8_t *frame, size_t len, struct wire_frame *out, struct err *err)
{
    struct rd r = rd_of(frame, len);
    uint32_t rest = rd_be32(&r);
    uint8_t kind = rd_u8(&r), method = rd_u8(&r);
    uint16_t zero = rd_be16(&r);
    uint32_t call = rd_be32(&r), header_len = rd_be32(&r);
    if (r.bad || (uint64_t)rest + 4 != len)
        return err_set(err, ERR_MALFORMED, "frame of %zu bytes says %u", len, rest);
    if (kind != WIRE_REQUEST && kind != WIRE_RESPONSE)
        return err_set(err, ERR_MALFORMED, "frame kind %u", kind);
    if (method >= WIRE_METHODS)
        return err_set(err, ERR_MALFORMED, "method %u", method);
    if (zero != 0)
        return err_set(err, ERR_MALFORMED, "reserved bytes are %u", zero);
    if (header_len > WIRE_HEADER_MAX || header_len > rd_left(&r))
        return err_set(err, ERR_MALFORMED, "header of %u bytes in a frame of %zu", header_len, len);
    out->kind = (enum wire_kind)kind;
    out->method = method;
    out->call = call;
    out->header_len = header_len;
    out->header = rd_take(&r, header_len);
    out->attached_len = (uint32_t)rd_left(&r);
    out->attached = rd_take(&r, out->attached_len);
    return 0;
}

size_t wire_write(uint8_t dst[WIRE_OUT_MAX], enum wire_kind kind, uint32_t method, uint32_t call,
                  const ProtobufCMessage *msg, size_t attached_len)
{
    size_t header_len = protobuf_c_message_get_packed_size(msg);
    ENSURE(header_len <= WIRE_HEADER_MAX);
    ENSURE(attached_len <= WIRE_FRAME_MAX - WIRE_OUT_MAX);
    struct wr w = wr_of(dst, WIRE_OUT_MAX);
    wr_be32(&w, (uint32_t)(WIRE_HEAD - 4 + header_len + attached_len));
    wr_u8(&w, (uint8_t)kind);
    wr_u8(&w, (uint8_t)method);
    wr_be16(&w, 0);
    wr_be32(&w, call);
    wr_be32(&w, (uint32_t)header_len);
    protobuf_c_message_pack(msg, dst + WIRE_HEAD);
    return WIRE_HEAD + header_len;
}

static ProtobufCMessage *unpack(const ProtobufCMessageDescriptor *desc, const struct wire_frame *f,
                                ProtobufCAllocator *allocator, struct err *err)
{
    ProtobufCMessage *msg = protobuf_c_message_unpack(desc, allocator, f->header_len, f->header);
    if (!msg)
        err_set(err, ERR_MALFORMED, "header of %u bytes is not a %s", f->header_len, desc->short_name);
    return msg;
}

int wire_call(ProtobufCService *service, const struct wire_frame *f, ProtobufCClosure closure,
              void *closure_data, struct err *err)
{
    struct arena arena;
    arena.used = 0;
    ProtobufCAllocator allocator = {arena_alloc, arena_free, &arena};
    ProtobufCMessage *msg = unpack(service->descriptor->methods[f->method].input, f, &allocator, err);
    if (!msg)
        return ERR_MALFORMED;
    service->invoke(service, f->method, msg, closure, closure_data);
    return 0;
}

int wire_response(const struct wire_frame *f,
                  void (*fn)(void *arg, uint32_t method, const ProtobufCMessage *msg), void *arg,
                  struct err *err)
{
    struct arena arena;
    arena.used = 0;
    ProtobufCAllocator allocator = {arena_alloc, arena_free, &arena};
    ProtobufCMessage *msg =
        unpack(ledgermq__dledger__replica__descriptor.methods[f->method].output, f, &allocator, err);
    if (!msg)
        return ERR_MALFORMED;
    fn(arg, f->method, msg);
    return 0;
}

wire_vote_req wire_of_vote_req(const struct dl_msg *m)
{
    wire_vote_req w = LEDGERMQ__DLEDGER__VOTE_REQUEST__INIT;
    w.term = m->term;
    w.pre = m->vote_req.pre;
    w.last_index = m->vote_req.last_index;
    w.last_term = m->vote_req.last_term;
    w.transfer = m->vote_req.transfer;
    w.handover_ends_ms = m->vote_req.handover_ends_ms;
    w.promoted = m->promoted;
    w.forced = m->vote_req.forced;
    return w;
}

wire_vote_rsp wire_of_vote_rsp(const struct dl_msg *m)
{
    wire_vote_rsp w = LEDGERMQ__DLEDGER__VOTE_RESPONSE__INIT;
    w.term = m->term;
    w.pre = m->vote_rsp.pre;
    w.granted = m->vote_rsp.granted;
    return w;
}

wire_timeout_now_req wire_of_timeout_now(const struct dl_msg *m)
{
    wire_timeout_now_req w = LEDGERMQ__DLEDGER__TIMEOUT_NOW_REQUEST__INIT;
    w.term = m->term;
    w.handover_ends_ms = m->timeout_now.handover_ends_ms;
    return w;
}

wire_have_req wire_of_have_req(const struct dl_msg *m)
{
    wire_have_req w = LEDGERMQ__DLEDGER__HAVE_REQUEST__INIT;
    w.term = m->term;
    w.life = m->have_req.life;
    w.has_entries = m->have_req.has_entries;
    return w;
}

wire_have_rsp wire_of_have_rsp(const struct dl_msg *m)
{
    wire_have_rsp w = LEDGERMQ__DLEDGER__HAVE_RESPONSE__INIT;
    w.term = m->term;
    w.life = m->have_rsp.life;
    w.last_index = m->have_rsp.last_index;
    w.last_term = m->have_rsp.last_term;
    w.joined = m->have_rsp.joined;
    w.trusted = m->have_rsp.trusted;
    w.blank = m->have_rsp.blank;
    w.in_doubt = m->have_rsp.in_doubt;
    w.fenced = m->have_rsp.fenced;
    return w;
}

wire_promotion wire_of_promotion(const struct dl_msg *m)
{
    wire_promotion w = LEDGERMQ__DLEDGER__PROMOTION_NOTICE__INIT;
    w.term = m->term;
    w.promoted = m->promotion.term;
    w.base_term = m->promotion.base.term;
    w.base_index = m->promotion.base.index;
    w.site = (uint32_t *)m->promotion.site.id;
    w.n_site = DL_PEERS_MAX;
    w.previous_term = m->promotion.previous_term;
    w.previous_base_term = m->promotion.previous_base.term;
    w.previous_base_index = m->promotion.previous_base.index;
    return w;
}

wire_push_req wire_of_push_req(const struct dl_msg *m)
{
    const struct dl_push_req *req = &m->push_req;
    wire_push_req w = LEDGERMQ__DLEDGER__PUSH_REQUEST__INIT;
    w.term = m->term;
    w.kind = (Ledgermq__Dledger__PushKind)req->push;
    w.prev_index = req->prev_index;
    w.prev_term = req->prev_term;
    w.commit = req->commit;
    w.sent_ms = req->sent_ms;
    w.admit = req->admit;
    w.begin = req->begin;
    w.end = req->end;
    w.promoted = m->promoted;
    w.source = req->source.peer;
    w.source_is_standby = req->source.is_standby;
    if (req->push == DL_PUSH_APPEND) {
        w.first = req->first;
        w.last = req->last;
    }
    return w;
}

wire_push_rsp wire_of_push_rsp(const struct dl_msg *m)
{
    const struct dl_push_rsp *rsp = &m->push_rsp;
    wire_push_rsp w = LEDGERMQ__DLEDGER__PUSH_RESPONSE__INIT;
    w.term = m->term;
    w.kind = (Ledgermq__Dledger__PushKind)rsp->push;
    w.sent_ms = rsp->sent_ms;
    w.joined = rsp->joined;
    w.life = rsp->life;
    w.disk_full = rsp->disk_full;
    w.lacks_room = rsp->lacks_room;
    w.rank = rsp->rank;
    w.agreed = rsp->agreed;
    w.agreed_term = rsp->agreed_term;
    w.success = rsp->success;
    w.match = rsp->match;
    w.hint_index = rsp->hint_index;
    w.hint_term = rsp->hint_term;
    return w;
}

static struct dl_msg msg_of(enum dl_msg_type type, dl_peer_t from, dl_peer_t to, dl_term_t term)
{
    return (struct dl_msg){.type = type, .from = from, .to = to, .term = term};
}

struct dl_msg wire_vote_req_msg(const wire_vote_req *w, dl_peer_t from, dl_peer_t to)
{
    struct dl_msg m = msg_of(DL_MSG_VOTE_REQ, from, to, w->term);
    m.vote_req = (struct dl_vote_req){.pre = w->pre,
                                      .last_index = w->last_index,
                                      .last_term = w->last_term,
                                      .transfer = w->transfer,
                                      .handover_ends_ms = w->handover_ends_ms,
                                      .forced = w->forced};
    m.promoted = w->promoted;
    return m;
}

struct dl_msg wire_promotion_msg(const wire_promotion *w, dl_peer_t from, dl_peer_t to)
{
    struct dl_msg m = msg_of(DL_MSG_PROMOTION, from, to, w->term);
    m.promotion = (struct dl_promotion){.term = w->promoted,
                                        .base = {w->base_term, w->base_index},
                                        .previous_term = w->previous_term,
                                        .previous_base = {w->previous_base_term, w->previous_base_index}};
    for (size_t i = 0; i < w->n_site && i < DL_PEERS_MAX; i++)
        m.promotion.site.id[i] = w->site[i];
    return m;
}

struct dl_msg wire_vote_rsp_msg(const wire_vote_rsp *w, dl_peer_t from, dl_peer_t to)
{
    struct dl_msg m = msg_of(DL_MSG_VOTE_RSP, from, to, w->term);
    m.vote_rsp = (struct dl_vote_rsp){.pre = w->pre, .granted = w->granted};
    return m;
}

struct dl_msg wire_timeout_now_msg(const wire_timeout_now_req *w, dl_peer_t from, dl_peer_t to)
{
    struct dl_msg m = msg_of(DL_MSG_TIMEOUT_NOW, from, to, w->term);
    m.timeout_now.handover_ends_ms = w->handover_ends_ms;
    return m;
}

struct dl_msg wire_have_req_msg(const wire_have_req *w, dl_peer_t from, dl_peer_t to)
{
    struct dl_msg m = msg_of(DL_MSG_HAVE_REQ, from, to, w->term);
    m.have_req = (struct dl_have_req){.life = w->life, .has_entries = w->has_entries};
    return m;
}

struct dl_msg wire_have_rsp_msg(const wire_have_rsp *w, dl_peer_t from, dl_peer_t to)
{
    struct dl_msg m = msg_of(DL_MSG_HAVE_RSP, from, to, w->term);
    m.have_rsp = (struct dl_have_rsp){.life = w->life,
                                      .last_index = w->last_index,
                                      .last_term = w->last_term,
                                      .joined = w->joined,
                                      .trusted = w->trusted,
                                      .blank = w->blank,
                                      .in_doubt = w->in_doubt,
                                      .fenced = w->fenced};
    return m;
}

static bool push_kind_known(Ledgermq__Dledger__PushKind kind)
{
    return kind == LEDGERMQ__DLEDGER__PUSH_KIND__PUSH_COMMIT ||
           kind == LEDGERMQ__DLEDGER__PUSH_KIND__PUSH_COMPARE ||
           kind == LEDGERMQ__DLEDGER__PUSH_KIND__PUSH_APPEND;
}

int wire_push_req_msg(const wire_push_req *w, uint32_t attached_len, dl_peer_t from, dl_peer_t to,
                      struct dl_msg *out, struct err *err)
{
    if (!push_kind_known(w->kind))
        return err_set(err, ERR_MALFORMED, "push kind %d", (int)w->kind);
    bool append = w->kind == LEDGERMQ__DLEDGER__PUSH_KIND__PUSH_APPEND;
    if (append != (attached_len > 0))
        return err_set(err, ERR_MALFORMED, "push kind %d with %u record bytes", (int)w->kind, attached_len);
    if (append && (w->first == 0 || w->first - 1 != w->prev_index || w->last < w->first ||
                   w->last - w->first >= DL_PUSH_ENTRIES_MAX))
        return err_set(err, ERR_MALFORMED, "push of entries %llu..%llu upon %llu",
                       (unsigned long long)w->first, (unsigned long long)w->last,
                       (unsigned long long)w->prev_index);
    *out = msg_of(DL_MSG_PUSH_REQ, from, to, w->term);
    out->push_req = (struct dl_push_req){.push = (enum dl_push)w->kind,
                                         .prev_index = w->prev_index,
                                         .prev_term = w->prev_term,
                                         .first = append ? w->first : 0,
                                         .last = append ? w->last : 0,
                                         .commit = w->commit,
                                         .begin = w->begin,
                                         .end = w->end,
                                         .admit = w->admit,
                                         .sent_ms = w->sent_ms,
                                         .source = {w->source, w->source_is_standby}};
    out->promoted = w->promoted;
    return 0;
}

int wire_push_rsp_msg(const wire_push_rsp *w, dl_peer_t from, dl_peer_t to, struct dl_msg *out,
                      struct err *err)
{
    if (!push_kind_known(w->kind))
        return err_set(err, ERR_MALFORMED, "push kind %d", (int)w->kind);
    *out = msg_of(DL_MSG_PUSH_RSP, from, to, w->term);
    out->push_rsp = (struct dl_push_rsp){.push = (enum dl_push)w->kind,
                                         .sent_ms = w->sent_ms,
                                         .joined = w->joined,
                                         .life = w->life,
                                         .disk_full = w->disk_full,
                                         .lacks_room = w->lacks_room,
                                         .rank = (enum dl_rank)((w->rank > 0) - (w->rank < 0)),
                                         .agreed = w->agreed,
                                         .agreed_term = w->agreed_term,
                                         .success = w->success,
                                         .match = w->match,
                                         .hint_index = w->hint_index,
                                         .hint_term = w->hint_term};
    return 0;
}
