/* admission.c - see admission.h. */
#include "broker/pipeline/admission/admission.h"

#include "broker/pipeline/access/needs.h"
#include "broker/pipeline/admission/thread_key.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/quota/slots.h"
#include "broker/pipeline/replica/freshness.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/tables/accounts.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/protocol/codes.h"

#define STRANGER_BYTES      (1u << 20) /* of refused requests, before a stranger's connection is closed ... */
#define REFUSAL_MIN_BYTES   1024u      /* ... of which each counts so many at least */
#define RETRY_MS            20u        /* for what no event announces: a leader, or a lease */
#define TURN_MAX            256u       /* requests resumed, or strangers closed, in one turn of the loop */
#define QUESTIONS_PER_STALE 5u         /* to the leader within aclStaleMs, so that some may fail */
#define SIGNERS_MAX         16u /* A connection remembers so many of its users, the most recent ones. */

/* A user who has signed a request on a connection. */
struct signing_user {
    char name[ACCOUNT_NAME_MAX + 1];
    uint64_t signed_ms;
};

/* A client that a listener has reported. */
struct guest {
    struct client_handle handle;
    union addr peer;
    char user[ACCOUNT_NAME_MAX + 1]; /* who has signed the last heartbeat that passed ... */
    uint64_t edition;                /* ... and the edition of the accounts then */
    uint64_t next_key_edition; /* From this edition of the accounts on, its network thread needs a new key. */
    struct signing_user *signers;
    uint32_t signer_count;
    struct slot_holder slot;
    struct {
        bool is;
        uint64_t until_ms, refused_bytes;
        TAILQ_ENTRY(guest) link;
    } stranger;
    struct {
        struct buf *frame; /* NULL: no request waits */
        struct dispatch *dispatch;
        struct request request;
        uint64_t came_us, until_ms;
        bool needs_admin; /* It also waits for the first Super user. */
        TAILQ_ENTRY(guest) link;
    } waiting;
    UT_hash_handle hh;
};

struct admission {
    const struct front *f;
    struct freshness *freshness;
    struct audit *audit;
    struct slots *slots;
    struct judge *judge;
    bool enforces;
    struct guest *guests;
    struct walks walks;
    TAILQ_HEAD(, guest) strangers, waiting; /* the oldest first */
    uint64_t waiting_bytes;
    const struct guest *resumed; /* its request has waited, and is being judged again */
    struct timer retry, eviction;
    uint64_t started_ms;
    uint64_t edition, changed_us; /* of the accounts, and when we first saw it */
    struct remoting_cmd scratch;
};

static struct guest *find_guest(const struct admission *a, uint64_t handle_id)
{
    struct guest *g;
    HASH_FIND(hh, a->guests, &handle_id, sizeof handle_id, g);
    return g;
}

/* ---- the users of a connection ---- */

static struct signing_user *find_signer(const struct guest *g, const char *user)
{
    for (uint32_t i = 0; i < g->signer_count; i++)
        if (strcmp(g->signers[i].name, user) == 0)
            return &g->signers[i];
    return NULL;
}

static struct signing_user *make_room_for_signer(struct guest *g)
{
    if (g->signer_count < SIGNERS_MAX) {
        g->signers = mem_resize(g->signers, g->signer_count + 1, sizeof *g->signers);
        return &g->signers[g->signer_count++];
    }
    struct signing_user *oldest = g->signers;
    for (uint32_t i = 1; i < g->signer_count; i++)
        oldest = g->signers[i].signed_ms < oldest->signed_ms ? &g->signers[i] : oldest;
    return oldest;
}

static void note_signer(const struct admission *a, struct guest *g, const char *user)
{
    struct signing_user *signer = find_signer(g, user);
    if (!signer) {
        signer = make_room_for_signer(g);
        ENSURE(str_copy(str_of(user), signer->name, sizeof signer->name));
    }
    signer->signed_ms = loop_now_ms(a->f->loop);
}

void admission_walk_connections(struct admission *a, struct walk *w)
{
    walk_begin(&a->walks, w, a->guests, offsetof(struct guest, hh.next));
}

bool admission_next_connection(struct walk *w, const char *user, struct signed_connection *out)
{
    const struct guest *g = walk_next(w);
    ENSURE(g);
    const struct signing_user *signer = find_signer(g, user);
    if (signer)
        *out = (struct signed_connection){g->handle, g->peer, signer->signed_ms};
    return signer != NULL;
}

/* ---- strangers ---- */

static void end_strangeness(struct admission *a, struct guest *g)
{
    if (g->stranger.is)
        TAILQ_REMOVE(&a->strangers, g, stranger.link);
    g->stranger.is = false;
}

static void evict(struct admission *a, struct guest *g, const char *why)
{
    end_strangeness(a, g);
    if (!client_handle_is_open(&g->handle))
        return;
    char peer[ADDR_TEXT_MAX];
    addr_text(&g->peer, peer);
    LOG_WARN_EVERY(1000, "connection without a user closed", "peer=%s cause=\"%s\"", peer, why);
    metric_add(&a->f->counters->strangers_closed, 1);
    client_handle_close(&g->handle);
}

static void on_eviction(void *arg)
{
    struct admission *a = arg;
    uint64_t now_ms = loop_now_ms(a->f->loop);
    struct guest *g = TAILQ_FIRST(&a->strangers);
    for (uint32_t n = 0; n < TURN_MAX && g && g->stranger.until_ms <= now_ms; n++) {
        evict(a, g, "no valid signature in time");
        g = TAILQ_FIRST(&a->strangers);
    }
    if (g)
        timer_start(&a->eviction,
                    g->stranger.until_ms > now_ms ? (uint32_t)(g->stranger.until_ms - now_ms) : 0);
}

static void charge_stranger(struct admission *a, struct guest *g, size_t frame_len)
{
    g->stranger.refused_bytes += frame_len > REFUSAL_MIN_BYTES ? frame_len : REFUSAL_MIN_BYTES;
    if (g->stranger.is && g->stranger.refused_bytes >= STRANGER_BYTES)
        evict(a, g, "too many requests without a valid signature");
}

void admission_on_open(struct admission *a, struct client_handle handle, const union addr *peer)
{
    if (!a)
        return;
    struct guest *g = mem_new(1, sizeof *g);
    g->handle = handle;
    g->peer = *peer;
    HASH_ADD(hh, a->guests, handle.id, sizeof g->handle.id, g);
    if (!a->enforces)
        return;
    if (TAILQ_EMPTY(&a->strangers))
        timer_start(&a->eviction, STRANGER_MS);
    g->stranger.is = true;
    g->stranger.until_ms = loop_now_ms(a->f->loop) + STRANGER_MS;
    TAILQ_INSERT_TAIL(&a->strangers, g, stranger.link);
}

/* ---- requests that wait for a fresh table ---- */

/* One reference for the caller. */
static struct buf *end_waiting(struct admission *a, struct guest *g)
{
    struct buf *frame = g->waiting.frame;
    if (frame) {
        TAILQ_REMOVE(&a->waiting, g, waiting.link);
        a->waiting_bytes -= frame->len;
    }
    g->waiting.frame = NULL;
    return frame;
}

static void resume(struct admission *a, struct guest *g)
{
    struct buf *frame = end_waiting(a, g);
    if (client_handle_is_open(&g->handle)) {
        struct request req = g->waiting.request;
        req.frame.p = (const char *)frame->data;
        client_handle_pause(&g->handle, false);
        a->resumed = g;
        int rc = dispatch_request(g->waiting.dispatch, &req);
        ENSURE(rc == 0); /* it was read before */
        a->resumed = NULL;
    }
    buf_unref(frame);
}

static void on_retry(void *arg)
{
    struct admission *a = arg;
    for (uint32_t n = 0; n < TURN_MAX; n++) {
        struct guest *g = TAILQ_FIRST(&a->waiting);
        if (!g)
            return;
        bool is_ready = freshness_covers(a->freshness, g->waiting.came_us) &&
                        !(g->waiting.needs_admin && state_supers(a->f->state) == 0);
        if (!is_ready && loop_now_ms(a->f->loop) < g->waiting.until_ms) {
            timer_start(&a->retry, RETRY_MS);
            return;
        }
        resume(a, g);
    }
    timer_start(&a->retry, 0);
}

static void on_fresher(void *arg)
{
    struct admission *a = arg;
    if (!TAILQ_EMPTY(&a->waiting))
        timer_start(&a->retry, 0);
}

/* When the table has been too old for longer than a client waits, nothing waits any more. Else each request in the
 * backlog of a connection would wait in its turn, and some would be served long after their senders gave up. */
static uint64_t wait_until_ms(const struct admission *a)
{
    const struct settings *s = a->f->settings;
    uint64_t now_ms = loop_now_ms(a->f->loop), sure_us = freshness_sure_us(a->freshness);
    uint64_t stale_from_ms = sure_us > 0 ? sure_us / 1000 + (uint64_t)s->acl_stale_ms : a->started_ms;
    return (now_ms < stale_from_ms ? now_ms : stale_from_ms) + (uint64_t)s->park_read_ms;
}

/* False: it has waited already, or there is no time or no room. */
static bool begin_to_wait(struct admission *a, struct guest *g, struct dispatch *d, const struct request *req)
{
    uint64_t until_ms = wait_until_ms(a);
    if (a->resumed || g->waiting.frame || a->f->stopped || until_ms <= loop_now_ms(a->f->loop) ||
        a->waiting_bytes + req->frame.len > (uint64_t)a->f->settings->park_max_bytes)
        return false;
    g->waiting.frame = req->typed ? buf_ref(req->typed->memory) : request_copy_frame(req);
    g->waiting.dispatch = d;
    g->waiting.request = *req;
    g->waiting.came_us = clock_mono_us();
    g->waiting.until_ms = until_ms;
    a->waiting_bytes += req->frame.len;
    if (TAILQ_EMPTY(&a->waiting))
        timer_start(&a->retry, 0);
    TAILQ_INSERT_TAIL(&a->waiting, g, waiting.link);
    client_handle_pause(&g->handle, true);
    return true;
}

/* Returns true if the leader has confirmed the table within aclStaleMs. */
static bool is_recent(struct admission *a)
{
    uint64_t now_ms = loop_now_ms(a->f->loop), stale_ms = (uint64_t)a->f->settings->acl_stale_ms;
    return freshness_covers(a->freshness, now_ms > stale_ms ? (now_ms - stale_ms) * 1000 : 0);
}

/* Returns true while the leader has yet to create the group's first Super user (first_admin.h). */
static bool awaits_first_admin(const struct admission *a)
{
    return state_supers(a->f->state) == 0;
}

/* Returns true if the verdict refuses a key that may be the first Super user's. */
static bool is_premature(const struct admission *a, const struct access_verdict *v)
{
    return v->finding == FOUND_STRANGER && v->by_table && awaits_first_admin(a);
}

/* The table is recent enough for this verdict: see admission.h. */
static bool is_final(struct admission *a, const struct remoting_cmd *cmd, const struct access_verdict *v)
{
    struct freshness *fr = a->freshness;
    if (is_premature(a, v)) {
        (void)is_recent(a); /* The time of the last confirmation decides how long the request may wait. */
        return false;
    }
    if (!v->by_table || (a->resumed && freshness_covers(fr, a->resumed->waiting.came_us)))
        return true;
    if (v->finding != FOUND_ALLOWED)
        return gate_can_read(a->f->gate) && gate_is_current(a->f->gate);
    /* A leader that catches up with its cluster may have missed a revocation, however recent its table is. */
    bool is_catching_up = !gate_is_current(a->f->gate) && gate_role(a->f->gate)->serving;
    return (is_recent(a) && !is_catching_up) || needs_no_leader(cmd->code);
}

/* ---- verdicts ---- */

static void note_changes(struct admission *a)
{
    uint64_t edition = judge_edition(a->judge);
    if (edition != a->edition)
        a->changed_us = clock_mono_us();
    a->edition = edition;
}

static void tell_audit(const struct admission *a, struct request *req, const char *code_name,
                       const struct access_verdict *v)
{
    bool allowed = v->finding == FOUND_ALLOWED;
    audit_request(a->audit, req,
                  &(struct audit_judgement){.verdict = allowed       ? AUDIT_ALLOWED
                                                       : a->enforces ? AUDIT_REFUSED
                                                                     : AUDIT_TOLERATED,
                                            .request = code_name,
                                            .user = v->user          ? account_name(v->user)
                                                    : v->from_broker ? "the cluster"
                                                                     : NULL,
                                            .why = *v->why ? v->why : NULL});
}

/* Every final verdict comes through here. False: the request was refused. */
static bool carry_out(struct admission *a, const struct request *req, const union addr *peer,
                      const struct access_verdict *v)
{
    if (v->finding == FOUND_ALLOWED)
        return true;
    struct front_counters *c = a->f->counters;
    metric_add(v->finding == FOUND_FORBIDDEN ? &c->forbidden : &c->unauthenticated, 1);
    char from[ADDR_TEXT_MAX] = "unknown";
    if (peer)
        addr_text(peer, from);
    LOG_WARN_EVERY(1000, "no permission", "code=%d peer=%s refused=%s cause=\"%s\"", req->cmd->code, from,
                   a->enforces ? "true" : "false", v->why);
    if (a->enforces)
        reply_code(&req->reply, RC_NO_PERMISSION, "%s (request from %s)", v->why, from);
    return !a->enforces;
}

static void refuse_unjudged(const struct admission *a, const struct request *req)
{
    metric_add(&a->f->counters->unjudged, 1);
    reply_code(&req->reply, RC_SERVICE_NOT_AVAILABLE, "this replica cannot tell who may do what: %s",
               awaits_first_admin(a) && freshness_sure_us(a->freshness) > 0
                   ? "the group has no Super user yet"
                   : "no leader has confirmed its users and rules");
}

static void turn_away(struct admission *a, const struct request *req, const struct dispatch_row *row)
{
    refuse_unjudged(a, req);
    gate_refused_before(a->f->gate, req, row);
}

/* A member that has lost its rights must not keep its queues from the others until it is taken for dead. If no account
 * has changed, the client has only asked for something new, and stays what it was. */
static void note_heartbeat(struct admission *a, struct guest *g, struct str user, bool passes)
{
    if (passes) {
        ENSURE(str_copy(user, g->user, sizeof g->user));
        g->edition = a->edition;
    } else if (g->edition != a->edition) {
        clients_on_close(a->f->clients, g->handle.id);
    }
}

/* Answers, and returns true, if the request uses a closed group. This holds for Super users too, and without access
 * control: the broker relies on the offsets of its own groups. A send names a consumer group only by its retry topic.
 * The handlers refuse sends to closed topics and changes of them, each with RocketMQ's code. */
static bool refuses_closed_group(const struct request *req, const struct dispatch_row *row)
{
    struct err why;
    if (row->flags & ROW_SEND || !needs_closed_group(req->cmd, &why))
        return false;
    reply_code(&req->reply, RC_NO_PERMISSION, "%s", why.text);
    return true;
}

/* A network thread gets the key of the first user that signs. The loop checks the signatures of any others. */
static void judge_remoting(struct admission *a, struct guest *g, const struct request *req,
                           const union addr *peer, struct access_verdict *v)
{
    judge_verified_request(a->judge, req->cmd, peer, req->key_serial, v);
    bool has_signed = v->user && v->why[0] == '\0'; /* A white list would be named there. */
    if (!has_signed || a->edition < g->next_key_edition || !conn_has_thread(req->conn))
        return;
    uint64_t serial;
    const struct signature_key *key = judge_key_of(a->judge, v->user, &serial);
    thread_key_set(req->conn, str_of(account_name(v->user)), key, serial);
    g->next_key_edition = a->edition + 1;
}

static bool admit(void *arg, struct dispatch *d, struct request *req, const struct dispatch_row *row)
{
    struct admission *a = arg;
    struct guest *g = find_guest(a, req->handle.id);
    if (!g) {
        reply_code(&req->reply, RC_NO_PERMISSION, "the request comes from no client that this broker knows");
        return false;
    }
    const union addr *peer = &g->peer;
    union addr forwarded_for;
    if (req->conn && cluster_key_get_client(a->f->cluster_key, req->cmd, &forwarded_for)) {
        req->client = forwarded_for;
        peer = &req->client;
    }
    struct access_verdict v;
    note_changes(a);
    if (req->conn)
        judge_remoting(a, g, req, peer, &v);
    else
        judge_request_or_call(a->judge, req->cmd, peer, &v);
    if (v.finding == FOUND_ALLOWED || v.finding == FOUND_FORBIDDEN)
        end_strangeness(a, g);
    if (v.user &&
        peer == &g->peer) /* Another broker's connection is not that of the user for whom it speaks. */
        note_signer(a, g, account_name(v.user));
    bool passes = false;
    if (!a->enforces || is_final(a, req->cmd, &v)) {
        tell_audit(a, req, row->name, &v);
        passes = carry_out(a, req, peer, &v) && !refuses_closed_group(req, row);
        req->identity.user = str_of(v.user ? account_name(v.user) : "");
        if (req->cmd->code == HEART_BEAT)
            note_heartbeat(a, g, req->identity.user, passes);
        if (passes && v.user && !v.user->super)
            passes = slots_admit(a->slots, &g->slot, req, row);
    } else if (begin_to_wait(a, g, d, req)) {
        g->waiting.needs_admin = is_premature(a, &v);
        return false;
    } else {
        turn_away(a, req, row);
    }
    if (!passes)
        charge_stranger(a, g, req->frame.len);
    return passes;
}

static bool admit_all(void *audit, struct dispatch *d, struct request *req, const struct dispatch_row *row)
{
    (void)d;
    audit_request(audit, req, &(struct audit_judgement){.verdict = AUDIT_UNCHECKED, .request = row->name});
    return !refuses_closed_group(req, row);
}

void admission_guard(const struct front *f, struct audit *audit, struct dispatch *d)
{
    d->admit = f->admission ? admit : admit_all;
    d->admit_arg = f->admission ? (void *)f->admission : audit;
}

/* ---- later verdicts ---- */

/* Its signature is checked again: the replica that relayed it may be one that lets everything pass. */
static bool judge_kept(struct admission *a, struct pending *p, const struct message *m)
{
    struct request req = {.cmd = &a->scratch, .handle = p->handle, .client = p->client, .reply = p->reply};
    /* A replica of an older release forwards 0.0.0.0 in the place of an IPv6 address. */
    bool is_known = p->client.any.sa_family == AF_INET6 || p->client.v4.sin_addr.s_addr != 0;
    const union addr *peer = is_known ? &p->client : NULL;
    struct access_verdict v;
    ENSURE(pending_read(p, &a->scratch));
    req.typed = p->typed;
    if (m)
        judge_message(a->judge, req.cmd, peer, m, &v);
    else
        judge_request_or_call(a->judge, req.cmd, peer, &v);
    if (v.finding != FOUND_ALLOWED)
        tell_audit(a, &req, NULL, &v);
    return carry_out(a, &req, peer, &v);
}

bool admission_allows_message(struct admission *a, struct pending *p, const struct message *m)
{
    return !a || judge_kept(a, p, m);
}

bool admission_allows_still(struct admission *a, struct pending *p)
{
    /* Without a frame it has only just come. The answer to a relayed one passes the client's replica, which looks. */
    if (!a || !(p->frame || p->typed) || p->relayed_here)
        return true;
    note_changes(a);
    return a->changed_us < p->began_us || judge_kept(a, p, NULL);
}

bool admission_allows(struct admission *a, const struct request *req, const struct need *need)
{
    return !a || !a->enforces || judge_allows_user(a->judge, req->identity.user, &req->client, need);
}

bool admission_may_check(const struct front *f, const struct client_handle *producer, struct str topic)
{
    struct admission *a = f->admission;
    if (!client_handle_is_open(producer))
        return false;
    if (!a || !a->enforces)
        return true;
    const struct guest *g = find_guest(a, producer->id);
    return g && judge_allows_user(a->judge, str_of(g->user), &g->peer,
                                  &(struct need){RESOURCE_TOPIC, topic, ACTION_PUB, true});
}

struct members_check {
    struct admission *a;
    struct need need;
    bool is_met;
};

static void check_member(void *arg, const struct client *member, const struct client_handle *handle,
                         const union addr *address)
{
    struct members_check *check = arg;
    (void)member;
    const struct guest *g = find_guest(check->a, handle->id);
    check->is_met &= g && judge_allows_user(check->a->judge, str_of(g->user), address, &check->need);
}

bool admission_group_may_read(const struct front *f, struct str group, struct str topic)
{
    if (!f->admission || !f->admission->enforces)
        return true;
    const struct client_group *members = clients_group(f->clients, CLIENT_CONSUMER, group);
    struct members_check check = {f->admission, {RESOURCE_TOPIC, topic, ACTION_SUB, true}, members != NULL};
    if (members)
        clients_each_link(members, check_member, &check);
    return check.is_met;
}

const char *admission_user_of(const struct admission *a, uint64_t handle_id)
{
    if (!a || !a->enforces)
        return NULL;
    const struct guest *g = find_guest(a, handle_id);
    return !g ? "" : g->user[0] != '\0' ? g->user : NULL;
}

bool admission_knows_caller(struct admission *a, const struct remoting_out *request, const union addr *peer)
{
    if (!a || !a->enforces)
        return true;
    struct remoting_cmd *cmd = &a->scratch;
    cmd->body = STR("");
    cmd->field_count = request->field_count;
    memcpy(cmd->fields, request->fields, request->field_count * sizeof *cmd->fields);
    return judge_knows_caller(a->judge, cmd, peer);
}

bool admission_verdict(struct admission *a, const struct remoting_cmd *cmd, const union addr *peer,
                       struct access_verdict *v)
{
    judge_request(a->judge, cmd, peer, v);
    return is_final(a, cmd, v);
}

static void sign_as(const struct account *user, struct remoting_out *out, struct str body,
                    char signature[SIGNATURE_CHARS + 1])
{
    struct signer signer = {.access_key = str_of(account_name(user))};
    signature_key_init(&signer.key, str_of(user->secret));
    signature_put(&signer, out, body, signature);
    signature_key_wipe(&signer.key);
}

bool admission_sign_for(struct admission *a, struct request *req, struct remoting_out *out,
                        char signature[SIGNATURE_CHARS + 1])
{
    if (!a)
        return true;
    struct access_verdict v;
    judge_request_or_call(a->judge, req->cmd, &req->client, &v);
    /* This request cannot wait for a fresh table, so a recent one must do for a refusal too. */
    if (a->enforces && !is_final(a, req->cmd, &v) && (is_premature(a, &v) || !is_recent(a))) {
        refuse_unjudged(a, req);
        return false;
    }
    if (v.finding != FOUND_ALLOWED)
        tell_audit(a, req, request_code_name(req->cmd->code), &v);
    if (!carry_out(a, req, &req->client, &v))
        return false;
    if (v.user && request_code_effect(req->cmd->code) == EFFECT_SENDS)
        cluster_key_put_client(a->f->cluster_key, out, str_of(account_name(v.user)), &req->client);
    if (v.user)
        sign_as(v.user, out, req->cmd->body, signature);
    return true;
}

void admission_sign_again(const struct admission *a, const struct pending *p, struct remoting_out *out,
                          struct str body, char signature[SIGNATURE_CHARS + 1])
{
    const struct front *f = p->context;
    const struct account *user =
        a && p->identity.user.len > 0 ? judge_find_user(a->judge, p->identity.user) : NULL;
    cluster_key_put_client(f->cluster_key, out, user ? p->identity.user : STR(""), &p->client);
    if (user)
        sign_as(user, out, body, signature);
}

/* ---- life ---- */

void admission_on_close(struct admission *a, uint64_t handle_id)
{
    struct guest *g = a ? find_guest(a, handle_id) : NULL;
    if (!g)
        return;
    end_strangeness(a, g);
    buf_unref(end_waiting(a, g));
    slots_release(a->slots, &g->slot);
    walks_leave(&a->walks, g);
    HASH_DEL(a->guests, g);
    free(g->signers);
    free(g);
}

static struct judge *judge_of(const struct front *f, const struct account_source *more_accounts)
{
    const struct settings *s = f->settings;
    struct judge_opts opts = {.state = f->state,
                              .cluster_key = f->cluster_key,
                              .authorizes = settings_authorizes(s),
                              .cluster = str_of(s->cluster_name),
                              .trace_topic = str_of(s->trace_topic_name)};
    if (more_accounts)
        opts.second = *more_accounts;
    /* settings_group has looked. */
    ENSURE(code_list_read(s->authentication_whitelist, &opts.for_anybody, NULL) == 0);
    ENSURE(code_list_read(s->authorization_whitelist, &opts.for_every_user, NULL) == 0);
    return judge_new(&opts);
}

struct admission *admission_new(const struct front *f, struct freshness *freshness, struct audit *audit,
                                struct slots *slots, const struct account_source *more_accounts)
{
    if (!settings_authenticates(f->settings))
        return NULL;
    struct admission *a = mem_new(1, sizeof *a);
    a->f = f;
    a->freshness = freshness;
    a->audit = audit;
    a->slots = slots;
    a->judge = judge_of(f, more_accounts);
    a->enforces = !f->settings->acl_permissive;
    a->started_ms = loop_now_ms(f->loop);
    TAILQ_INIT(&a->strangers);
    TAILQ_INIT(&a->waiting);
    timer_init(&a->retry, f->loop, on_retry, a);
    timer_init(&a->eviction, f->loop, on_eviction, a);
    /* With aclPermissive, admission_verdict still needs accounts that the leader has confirmed. */
    freshness_watch(freshness, (uint32_t)f->settings->acl_stale_ms / QUESTIONS_PER_STALE, on_fresher, a);
    return a;
}

/* Those who wait are told that this broker ends. */
static void admission_stop(struct admission *a)
{
    for (struct guest *g; a && (g = TAILQ_FIRST(&a->waiting));) {
        reply_code(&g->waiting.request.reply, RC_SERVICE_NOT_AVAILABLE, "this broker ends");
        buf_unref(end_waiting(a, g));
    }
}

void admission_free(struct admission *a)
{
    if (!a)
        return;
    while (a->guests)
        admission_on_close(a, a->guests->handle.id);
    timer_release(&a->retry);
    timer_release(&a->eviction);
    remoting_release(&a->scratch);
    judge_free(a->judge);
    free(a);
}

static void on_closing(void *self, const struct front_event *e)
{
    admission_on_close(self, e->conn_id);
}

static void on_stop(void *self, const struct front_event *)
{
    admission_stop(self);
}

static void on_free(void *self, const struct front_event *)
{
    admission_free(self);
}

const struct module admission_module = {{
    [EVENT_CLOSING] = on_closing,
    [EVENT_STOP] = on_stop,
    [EVENT_FREE] = on_free,
}};
