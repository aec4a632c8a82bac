/*
 * rescuing.c - runs broker/process/rescue.c for a replica (parts.h).
 *
 * rescue_run sets up timers and hooks and waits in loop_run, while the simulator has to go on. So it gets a thread,
 * only to have a stack of its own: the two never run at the same time, and all callbacks come from the simulator's.
 */
#include <pthread.h>
#include <semaphore.h>

#include "common/base/mem.h"
#include "dledger/net/peers.h"
#include "tests/sim/replica/parts.h"
#include "tests/sim/world/network.h"
#include "tests/sim/world/process.h"
#include "tests/sim/world/stand_in.h"

struct rescuing {
    pthread_t thread;
    sem_t waits, ends; /* the thread is in loop_run, or through; it is to leave loop_run */
};

STAND_IN(dl_peers_open);
int __wrap_dl_peers_open(const struct dl_peers_opts *opts, struct dl_peers **out,
                         struct dl_transport *transport, struct err *err)
{
    struct replica *r = process_owner(opts->loop);
    (void)err;
    r->hooks = opts->hooks;
    *transport = r->transport;
    *out = NULL;
    network_replica_up(r->w->network, r->id);
    return 0;
}

STAND_IN(loop_run);
void __wrap_loop_run(struct loop *loop)
{
    struct replica *r = process_owner(loop);
    sem_post(&r->rescuing->waits);
    sem_wait(&r->rescuing->ends);
}

STAND_IN(loop_stop);
void __wrap_loop_stop(struct loop *loop)
{
    replica_rebuild(process_owner(loop));
}

STAND_IN(loop_turn);
void __wrap_loop_turn(struct loop *loop, uint32_t max_wait_ms)
{
    (void)loop, (void)max_wait_ms;
}

static void *run(void *arg)
{
    struct replica *r = arg;
    struct err err;
    if (rescue_run(&(struct rescue_opts){r->loop, &r->settings, &r->damage, &r->store_opts, r->bad_record},
                   &err) != 0)
        world_note(r->w, "n%u is not rescued: %s", r->id - 1, err.text);
    sem_post(&r->rescuing->waits);
    return NULL;
}

void rescuing_begin(struct replica *r)
{
    struct rescuing *s = r->rescuing = mem_new(1, sizeof *s);
    r->hooks = (struct dl_transport_hooks){0};
    sem_init(&s->waits, 0, 0);
    sem_init(&s->ends, 0, 0);
    int rc = pthread_create(&s->thread, NULL, run, r);
    ENSURE(rc == 0);
    sem_wait(&s->waits);
    if (!r->hooks.arg) /* it has needed nobody, and is through */
        replica_crash(r, fakedisk_is_off(r->disk) ? r->crash_keep : 1.0, 1 * MS);
}

void rescuing_end(struct replica *r)
{
    if (!r->rescuing)
        return;
    sem_post(&r->rescuing->ends);
    pthread_join(r->rescuing->thread, NULL);
    free(r->rescuing);
    r->rescuing = NULL;
}
