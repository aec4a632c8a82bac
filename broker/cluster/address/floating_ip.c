/* floating_ip.c - adds, renews and announces the floating IP address on a worker; see floating_ip.h. */
#include "broker/cluster/address/floating_ip.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "broker/cluster/address/announce.h"
#include "broker/cluster/address/tickle.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/runtime/worker.h"

#define RENEW_MS      200u
#define EAGER_ROUNDS  (2 * FLOATING_LIFETIME_S * 1000 / RENEW_MS) /* each of them announces */
#define SELDOM_ROUNDS (5000 / RENEW_MS)                           /* later, one in so many does */
#define TICKLE_ROUNDS 4u /* Resets are sent this many times, because packets get lost. */

struct floating_ip {
    struct job job; /* first */
    struct {
        bool adds, announces;
        struct buf *stranded; /* NULL: no connections are reset in this step */
        int error, tickle_error;
    } step; /* the worker's while `busy` */
    union addr address;
    char host[ADDR_TEXT_MAX];
    struct interface interface;
    int announce_fd;
    struct worker *worker; /* NULL: closed */
    struct timer renew;
    void (*on_announced)(void *arg);
    void *arg;
    struct buf *stranded; /* the connections of the last holder, or NULL */
    uint64_t term;        /* in which it is announced; 0: it is not */
    uint64_t round;       /* successful announcing steps of this term */
    bool wanted, up, busy, changed;
};

static void run_step(struct job *job)
{
    struct floating_ip *ip = (struct floating_ip *)job;
    ip->step.error = ip->step.adds ? interface_add(&ip->interface, &ip->address, FLOATING_LIFETIME_S)
                                   : interface_remove(&ip->interface, &ip->address);
    if (ip->step.error == 0 && ip->step.announces)
        ip->step.error = announce(ip->announce_fd, &ip->interface, &ip->address);
    const struct buf *list = ip->step.error == 0 ? ip->step.stranded : NULL;
    ip->step.tickle_error =
        list ? tickle_clients(&ip->address, (struct str){(const char *)list->data, list->len}) : 0;
}

static void start_step(void *arg)
{
    struct floating_ip *ip = arg;
    ip->changed = ip->busy;
    if (ip->busy)
        return;
    ip->busy = true;
    ip->step.adds = ip->wanted;
    ip->step.announces = ip->term != 0 && (ip->round < EAGER_ROUNDS || ip->round % SELDOM_ROUNDS == 0);
    if (ip->step.announces && ip->stranded && ip->round < TICKLE_ROUNDS)
        ip->step.stranded = buf_ref(ip->stranded);
    ENSURE(worker_submit(ip->worker, &ip->job) == 0);
}

static void on_step_done(struct job *job)
{
    struct floating_ip *ip = (struct floating_ip *)job;
    bool up = ip->step.adds && ip->step.error == 0;
    ip->busy = false;
    buf_unref(ip->step.stranded);
    ip->step.stranded = NULL;
    if (!ip->worker)
        return;
    if (ip->step.tickle_error != 0)
        LOG_WARN_EVERY(10000, "the connections of the last leader cannot be reset", "address=%s cause=\"%s\"",
                       ip->host, strerror(ip->step.tickle_error));
    if (ip->step.error != 0)
        LOG_WARN_EVERY(10000, "the floating IP address cannot be moved",
                       "address=%s interface=%s cause=\"%s\"", ip->host, ip->interface.name,
                       strerror(ip->step.error));
    else if (up != ip->up)
        LOG_INFO(up ? "floating IP address taken" : "floating IP address released", "address=%s interface=%s",
                 ip->host, ip->interface.name);
    ip->up = up;
    if (ip->changed) {
        start_step(ip);
        return;
    }
    if (up && ip->term != 0 && ip->round++ == FLOATING_SETTLED_MS / RENEW_MS)
        ip->on_announced(ip->arg);
    if (ip->wanted)
        timer_start(&ip->renew, RENEW_MS);
}

void floating_ip_hold(struct floating_ip *ip, uint64_t term, struct buf *stranded)
{
    if (ip->term == term) {
        buf_unref(stranded);
        return;
    }
    buf_unref(ip->stranded);
    ip->stranded = stranded;
    ip->wanted = true;
    ip->term = term;
    ip->round = 0;
    start_step(ip);
}

void floating_ip_stop_announcing(struct floating_ip *ip)
{
    ip->term = 0;
}

void floating_ip_release(struct floating_ip *ip)
{
    ip->wanted = false;
    ip->term = 0;
    timer_stop(&ip->renew);
    start_step(ip);
}

bool floating_ip_is_up(const struct floating_ip *ip)
{
    return ip->up;
}

const union addr *floating_ip_address(const struct floating_ip *ip)
{
    return &ip->address;
}

static int refuse(const char *what, const char *capability, int error, struct err *err)
{
    return err_set(
        err, ERR_IO,
        "cannot %s a floating IP address: %s; the broker needs %s, see docs/operate/group-address.md", what,
        strerror(error), capability);
}

int floating_ip_new(struct loop *loop, const char *host, const char *interface,
                    void (*on_announced)(void *arg), void *arg, struct floating_ip **out, struct err *err)
{
    struct floating_ip made = {
        .job = {.run = run_step, .done = on_step_done}, .on_announced = on_announced, .arg = arg};
    ENSURE(addr_numeric(host, 0, &made.address) && str_copy(str_of(host), made.host, sizeof made.host));
    int rc = interface_find(interface, &made.address, &made.interface, err);
    if (rc != 0)
        return rc;
    int error = interface_remove(&made.interface, &made.address);
    if (error != 0)
        return refuse("move", "CAP_NET_ADMIN", error, err);
    made.announce_fd = announce_socket(&made.address);
    if (made.announce_fd < 0)
        return refuse("announce", "CAP_NET_RAW and packet sockets", errno, err);
    struct floating_ip *ip = mem_new(1, sizeof *ip);
    *ip = made;
    ip->worker = worker_new(loop, "address", 1);
    timer_init(&ip->renew, loop, start_step, ip);
    *out = ip;
    return 0;
}

void floating_ip_close(struct floating_ip *ip)
{
    if (!ip)
        return;
    timer_release(&ip->renew);
    worker_free(ip->worker);
    ip->worker = NULL;
    (void)!interface_remove(&ip->interface, &ip->address); /* after a failure its lifetime ends it */
    close(ip->announce_fd);
}

void floating_ip_free(struct floating_ip *ip)
{
    if (ip)
        buf_unref(ip->stranded);
    free(ip);
}
