/* handle_exchange.c - answers CATALOGUE_EXCHANGE: gives another group digests or deltas, or pulls from it. */
#include "broker/cluster/catalogue/cluster.h"
#include "broker/cluster/catalogue/membership.h"
#include "broker/cluster/catalogue/pages.h"
#include "broker/cluster/catalogue/peers.h"
#include "broker/pipeline/request/gate.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "dledger/core/epoch.h"
#include "proto/command.pb-c.h"

#define REQUEST_BYTES_MAX \
    (PAGE_SUMMARIES_MAX + (1u << 20)) /* The claim has a few hundred bytes for each member. */

typedef Ledgermq__Command__CatalogueRequest Request;
typedef Ledgermq__Command__CatalogueResponse Response;

static void respond(const struct front *f, const struct reply_to *to, uint64_t nonce, Response *response)
{
    struct remoting_out out;
    response->nonce = nonce;
    response->digest = membership_digest(f);
    reply_begin(to, &out, RC_SUCCESS, (struct str){0});
    remoting_put_i64(&out, FIELD_SENDER_EPOCH, (int64_t)dl_epoch_of(gate_role(f->gate)->term));
    struct packed_claim claim;
    identity_pack(f, &claim);
    response->claim = &claim.message;
    reply_out(to, &out, membership_pack(f, &response->base));
    response->claim = NULL;
    identity_release(&claim);
}

static void send_digests(struct cluster *cluster, const struct request *req, const Request *request)
{
    const struct front *f = req->context;
    const struct catalogue *copy = state_catalogue(f->state);
    struct shard_changes *changes = cluster_changes(cluster);
    uint64_t digests[CATALOGUE_SHARDS];
    uint32_t ids[CATALOGUE_SHARDS];
    uint32_t count = pages_list_changes(changes, copy, membership_shards(f), request->cursor, ids);
    for (uint32_t i = 0; i < count; i++)
        digests[i] = copy->shards[ids[i]].digest;
    Response response = LEDGERMQ__COMMAND__CATALOGUE_RESPONSE__INIT;
    response.cursor = changes->cursor;
    response.shard_ids = ids;
    response.shard_digests = digests;
    response.n_shard_ids = response.n_shard_digests = request->digest == membership_digest(f) ? 0 : count;
    respond(f, &req->reply, request->nonce, &response);
}

static void send_deltas(const struct request *req, const Request *request)
{
    const struct front *f = req->context;
    struct page_shards page = {request->shard_ids, request->n_shard_ids};
    struct rd summaries = rd_of(request->summaries.data, request->summaries.len);
    struct bld deltas = bld_of(SHARD_BYTES_MAX);
    struct err err;
    if (pages_answer(state_catalogue(f->state), &page, summaries, &deltas, &err) == 0) {
        Response response = LEDGERMQ__COMMAND__CATALOGUE_RESPONSE__INIT;
        response.answered = (uint32_t)page.count;
        if (deltas.b)
            response.deltas = (ProtobufCBinaryData){deltas.b->len, deltas.b->data};
        respond(f, &req->reply, request->nonce, &response);
    } else {
        reply_err(&req->reply, &err);
    }
    bld_drop(&deltas);
}

struct news {
    struct pending *request;
    char from[STATIC_NAME_MAX + 1];
    uint64_t nonce;
};

static void on_pulled(void *arg)
{
    struct news *news = arg;
    struct cluster *cluster = news->request->user;
    struct pending *p = news->request;
    const struct front *f = p->context;
    const struct peer_status *peer = peers_status(cluster_peers(cluster), news->from);
    if (f->stopped || !gate_can_write(f->gate)) {
        gate_again(p);
    } else {
        if (peer && peer->failure.code == 0)
            respond(f, &p->reply, news->nonce, &(Response)LEDGERMQ__COMMAND__CATALOGUE_RESPONSE__INIT);
        else
            reply_code(&p->reply, RC_SYSTEM_ERROR, "nothing can be fetched from %s: %s", news->from,
                       peer ? peer->failure.text : "no nameserver lists it in this cluster");
        gate_end(p);
    }
    free(news);
}

static void pull_news(struct cluster *cluster, const struct request *req, const Request *request)
{
    struct news *news = mem_new(1, sizeof *news);
    *news = (struct news){.request = gate_keep(req), .nonce = request->nonce};
    ENSURE(str_copy(str_of(request->from), news->from, sizeof news->from));
    peers_pull(cluster_peers(cluster), news->from, on_pulled, news);
}

static void on_prepared(void *arg, int err, const struct dl_entry *e, const struct state_result *r)
{
    struct pending *p = arg;
    (void)e;
    if (gate_reply_if_failed(&p->reply, err, r))
        gate_end(p);
    else
        gate_again(p);
}

static int check(const struct front *f, const Request *request, struct err *err)
{
    const struct settings *s = f->settings;
    if (strcmp(request->cluster, s->cluster_name) != 0 || strcmp(request->to, s->broker_name) != 0)
        return err_set(err, ERR_INVALID, "this is %s of cluster %s, not %s of cluster %s", s->broker_name,
                       s->cluster_name, request->to, request->cluster);
    if (!member_name_ok(str_of(request->from)) || strcmp(request->from, s->broker_name) == 0)
        return err_set(err, ERR_INVALID, "the sender's brokerName is invalid, or is this group's own");
    for (size_t i = 0; i < request->n_shard_ids; i++)
        if (request->shard_ids[i] >= membership_shards(f))
            return err_set(err, ERR_INVALID, "shard %u is not exchanged", request->shard_ids[i]);
    for (size_t i = 1; i < request->n_shard_ids; i++)
        if (request->shard_ids[i] <= request->shard_ids[i - 1])
            return err_set(err, ERR_INVALID, "the wanted shards are not in ascending order");
    if (request->n_shard_ids > 0 && request->summaries.len == 0)
        return err_set(err, ERR_INVALID, "the wanted shards have no summaries");
    return 0;
}

static void serve(struct cluster *cluster, const struct request *req, const Request *request,
                  const struct peer_verdict *verdict)
{
    const struct front *f = req->context;
    if (relation_is_stranger(verdict->relation)) {
        identity_refuse(f, &req->reply, verdict->relation);
        return;
    }
    peers_note_running(cluster_peers(cluster), request->from, request->has_reconnected);
    if (gate_is_full(f->gate, req->frame.len))
        gate_refuse_full(req->kept);
    else if (verdict->relation != RELATION_SAME_CLUSTER)
        identity_adopt(f, verdict, on_prepared, gate_keep(req));
    else if (!membership_is_started(f))
        membership_start(f, on_prepared, gate_keep(req));
    else if (request->n_shard_ids > 0)
        send_deltas(req, request);
    else if (request->has_news && request->digest != membership_digest(f))
        pull_news(cluster, req, request);
    else
        send_digests(cluster, req, request);
}

void cluster_handle_exchange(struct request *req)
{
    struct cluster *cluster = req->user;
    const struct front *f = req->context;
    struct err err;
    Request *request = NULL;
    if (membership_obstacle(f)) {
        reply_code(&req->reply, RC_NOT_SUPPORTED, "%s", membership_obstacle(f));
        return;
    }
    if (!str_is(remoting_str(req->cmd, FIELD_ACCESS), membership_access(f)))
        err_set(&err, ERR_INVALID, "the groups differ in access control: %s enforces %s",
                f->settings->broker_name, membership_access(f));
    else if (req->cmd->body.len > REQUEST_BYTES_MAX)
        err_set(&err, ERR_INVALID, "the request is larger than %u bytes", REQUEST_BYTES_MAX);
    else
        request = (Request *)membership_unpack(f, &ledgermq__command__catalogue_request__descriptor,
                                               req->cmd->body, &err);
    struct peer_verdict verdict;
    if (request && check(f, request, &err) == 0 &&
        identity_judge(f, request->from, request->claim, &verdict, &err) == 0)
        serve(cluster, req, request, &verdict);
    else
        reply_err(&req->reply, &err);
    ledgermq__command__catalogue_request__free_unpacked(request, NULL);
}
