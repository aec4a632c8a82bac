/* rescue.c - see rescue.h. Nobody is served yet, so the disk is used on the loop thread, as at any start. */
#include "broker/process/rescue.h"

#include "broker/process/startup/replicas.h"
#include "broker/protocols/monitor/health.h"
#include "broker/storage/repair/aid.h"
#include "broker/storage/snapshot/install.h"
#include "common/base/log.h"
#include "common/http/http.h"
#include "common/systemd.h"

#define ASK_MS 20u /* pause before the next replica is asked */
/* After so long a start is tried again: an operator may have helped, or the disk reads better the second time. */
#define WAIT_MS 10000u

struct rescue {
    struct observer net; /* first, because it is the argument of the hooks */
    const struct rescue_opts *opts;
    uint32_t turn;
    struct dl_members members;
    bool cannot_mend[DL_PEERS_MAX]; /* by slot in `members` */
    struct timer next;
    uint64_t until_ms;
    bool ended;
    int rc;
    struct err *err;
};

bool rescue_can_help(const struct dl_store_opts *opts, bool joins, struct dl_store **store,
                     struct damage *damage, int rc, const struct err *why)
{
    enum damage_kind kind = *store && rc == ERR_DAMAGED ? DAMAGE_LMDB : DAMAGE_SEGMENT;
    if (*store)
        dl_store_close(*store);
    *store = NULL;
    enum install_source snapshot = install_source(opts->disk->root);
    bool bad_manifest = rc == ERR_MALFORMED && snapshot != INSTALL_NONE;
    if ((why->code != ERR_DAMAGED && !bad_manifest) || snapshot == INSTALL_BACKUP)
        return false;
    struct dl_members members = opts->members;
    if (!dl_store_read_members(opts, &members))
        kind = DAMAGE_HARD_STATE;
    if (members.count == 1 && !joins)
        return false;
    if (damage->plan ==
        PLAN_MAKE_ROOM) /* Nothing is damaged. Without permission, the next start is an ordinary one. */
        damage->plan = PLAN_NONE;
    else
        damage_found(damage, snapshot != INSTALL_NONE ? DAMAGE_SNAPSHOT : kind, why->text);
    return true;
}

/* ---- asking: each replica in turn, first for the records and then for permission to drop the log ---- */

static void end(struct rescue *r)
{
    r->ended = true;
    loop_stop(r->opts->loop);
}

static void ask(struct rescue *r, enum dl_fetch_what what, dl_relay_fn on_answer)
{
    struct dl_fetch fetch = {.what = what, .entry = r->opts->bad_record.index};
    if (r->net.transport.fetch(r->net.transport.impl, r->net.up[r->turn], &fetch, AID_ANSWER_MS, on_answer,
                               r) != 0)
        timer_start(&r->next, ASK_MS);
}

/* A replica that only makes room removes its state, too.
 * Otherwise the state stays: it does not fit the empty log, and so the next start sets it aside (start_state.h). */
static void on_permission(void *arg, int err, const uint8_t *data, uint32_t len)
{
    struct rescue *r = arg;
    const struct dl_store_opts *store = r->opts->store;
    (void)data, (void)len;
    if (r->ended)
        return;
    if (err != 0) {
        timer_start(&r->next, ASK_MS);
        return;
    }
    LOG_WARN("setting the log aside: this replica has no vote until the others have refilled it",
             "self=n%u dir=%s", store->self - 1, store->disk->root);
    r->rc = dl_store_set_aside(store, r->err);
    r->rc = r->rc != 0 ? r->rc : install_abandon(store, r->err);
    if (r->rc == 0 && r->opts->damage->no_room[0] && !damage_now(r->opts->damage)) {
        char state[FILES_PATH_MAX];
        path_join(state, store->disk->root, "state");
        r->rc = dir_remove(state, r->err);
    }
    r->opts->damage->plan = PLAN_REFILL;
    end(r);
}

static bool nobody_can_mend(const struct rescue *r)
{
    for (uint32_t slot = 0; r->opts->bad_record.index != 0 && slot < r->members.count; slot++)
        if (r->members.voter[slot] && r->members.id[slot] != r->opts->store->self && !r->cannot_mend[slot])
            return false;
    return true;
}

static void on_records(void *arg, int err, const uint8_t *data, uint32_t len)
{
    struct rescue *r = arg;
    if (r->ended)
        return;
    if (err != 0 ||
        !dl_scrub_mend_closed(r->opts->store, &r->opts->bad_record, (struct str){(const char *)data, len})) {
        for (uint32_t slot = 0; slot < r->members.count; slot++)
            r->cannot_mend[slot] |= r->members.id[slot] == r->net.up[r->turn];
        ask(r, DL_FETCH_MAY_DROP_LOG, on_permission);
        return;
    }
    damage_repaired(r->opts->damage, DAMAGE_SEGMENT, "mended with another replica's copy");
    end(r);
}

static void on_next(void *arg)
{
    struct rescue *r = arg;
    uint32_t left = DL_PEERS_MAX;
    do
        r->turn = (r->turn + 1) % DL_PEERS_MAX;
    while (r->net.up[r->turn] == DL_NOBODY && --left > 0);
    if (loop_now_ms(r->opts->loop) >= r->until_ms)
        end(r);
    else if (left == 0)
        timer_start(&r->next, ASK_MS);
    else if (!nobody_can_mend(r))
        ask(r, DL_FETCH_RECORDS, on_records);
    else
        ask(r, DL_FETCH_MAY_DROP_LOG, on_permission);
}

/* After a power cut the others may wait to hear from everybody (dledger/core/doubt.c, fenced.c), while we wait for a
 * leader. So once no replica can repair our log, we answer that it is lost. A replica without entries gets no answer,
 * because it could take ours for a new group. */
static void on_message(void *arg, const struct dl_msg *msg, struct buf *records, uint32_t offset,
                       uint32_t len)
{
    const struct rescue *r = arg;
    (void)records, (void)offset, (void)len;
    if (r->ended || msg->type != DL_MSG_HAVE_REQ || !msg->have_req.has_entries || !nobody_can_mend(r))
        return;
    struct dl_msg answer = {.type = DL_MSG_HAVE_RSP,
                            .from = msg->to,
                            .to = msg->from,
                            .have_rsp = {.life = msg->have_req.life, .blank = true}};
    r->net.transport.send(r->net.transport.impl, &answer, NULL, 0);
}

/* ---- HTTP ---- */

static void on_readyz(void *user, const struct http_query *query, struct http_answer *answer)
{
    const struct rescue *r = user;
    const char *what = damage_now(r->opts->damage);
    (void)query;
    answer->status = 503;
    if (!what && r->opts->damage->no_room[0])
        bld_fmt(&answer->body, "%s\n", r->opts->damage->no_room);
    else
        bld_fmt(&answer->body, "damaged, waits for help from the other replicas: %s\n",
                what ? what : "it has come");
}

static void on_metrics(void *user, const struct http_query *query, struct http_answer *answer)
{
    const struct rescue *r = user;
    char labels[HEALTH_LABELS_MAX];
    (void)query;
    health_labels(r->opts->settings, r->opts->store->self, labels);
    damage_print_metrics(r->opts->damage, labels, &answer->body);
}

static int open_http(struct rescue *r, struct http **http)
{
    static const struct http_route routes[] = {
        {"/livez", health_on_livez}, {"/readyz", on_readyz}, {"/metrics", on_metrics}};
    const struct settings *s = r->opts->settings;
    if (s->http_port == 0)
        return 0;
    return http_open(r->opts->loop, s->http_host, (uint16_t)s->http_port, routes,
                     sizeof routes / sizeof routes[0], r, &HTTP_LIMITS_DEFAULT(&s->tls), http, r->err);
}

int rescue_run(const struct rescue_opts *opts, struct err *err)
{
    if (install_source(opts->store->disk->root) == INSTALL_FETCHED) { /* our own log has not been touched */
        damage_repaired(opts->damage, DAMAGE_SNAPSHOT, "removed, to be fetched again");
        return install_abandon(opts->store, err);
    }
    struct loop *loop = opts->loop;
    struct rescue r = {.opts = opts, .err = err, .until_ms = loop_now_ms(loop) + WAIT_MS};
    struct http *http = NULL;
    r.members = opts->store->members;
    (void)dl_store_read_members(opts->store, &r.members);
    timer_init(&r.next, loop, on_next, &r);
    timer_start(&r.next, ASK_MS);
    r.rc = replicas_observe(&r.net, loop, opts->settings, opts->store,
                            (struct dl_transport_hooks){.on_message = on_message}, err);
    r.rc = r.rc != 0 ? r.rc : open_http(&r, &http);
    if (r.rc == 0) {
        /* The repair needs the other replicas, so `systemctl start` must not wait for it. */
        systemd_ready("too damaged to serve clients: waiting for the other replicas to repair it");
        loop_run(loop);
    }
    if (loop_now_ms(loop) >= r.until_ms)
        LOG_WARN("stalled: too damaged to start, and no leader has allowed this replica to give up its log",
                 "self=n%u see=docs/operate/runbook.md", opts->store->self - 1);
    r.ended = true;
    timer_release(&r.next);
    http_close(http);
    dl_peers_close(r.net.peers);
    loop_turn(loop, 0); /* let go of the connections */
    return r.rc;
}
