/* growth.c - see growth.h. */
#include "tests/sim/checks/growth.h"

#include <stdio.h>

#include "common/base/mem.h"
#include "tests/lib/heap.h"
#include "tests/sim/replica/replica.h"
#include "tests/sim/world/memory.h"
#include "tests/sim/world/ring.h"
#include "tests/sim/world/state_file.h"

#define QUARTERS 4u
/* The outcome of a transaction takes two bits, and a little for its block of 1,024 (broker/state/tables/outcomes.c).
 * A block goes after transactionOutcomesKept (1,000,000) further decisions, but one with a transaction that was given
 * up stays until 16 million more have begun. Here every block has such a one, so a smaller setting would not help. No
 * simulated run has 16 million, so outcomes grow all the time; that much is allowed. */
#define OUTCOME_BYTES 0.3
/* A process makes its second Bloom filter when it has seen a window's worth of repetitions
 * (broker/state/base/bloom.h). That happens once, here after a day or so. */
#define BLOOM_BYTES (4u << 20)

enum { MEMORY, CHECKPOINT, DISK, START, FIGURES };

static const struct figure {
    const char *name;
    double noise;    /* by this part the means of two quarters may differ */
    uint32_t copies; /* of the outcomes */
} figures[FIGURES] = {
    [MEMORY] = {"heap: all replicas with their disks", 0.10, 4 * 3},
    [CHECKPOINT] = {"checkpoint of n0", 0.05, 1},
    [DISK] = {"log of n0", 0.25, 0},
    [START] = {"read by a start after kill -9", 0.25, 1},
};

struct quarter {
    double bytes[FIGURES], transactions; /* means */
    uint32_t rounds;
};

struct growth {
    struct world *w;
    uint64_t run_us;
    struct quarter quarters[QUARTERS];
};

/* All that is allocated, so also what was leaked; but for the two things of the simulator that are known to grow. */
static uint64_t unexplained_heap_bytes(const struct world *w)
{
    memory_release_spare();
    uint64_t heap = heap_bytes();
    uint64_t own = ring_bytes();
    for (dl_peer_t id = 1; id <= w->replicas; id++) {
        struct memory_checkpoint *m = state_file_of(id);
        own += m ? memory_checkpoint_door(m).next_slot(m) * sizeof(void *) : 0; /* a pointer for each slot */
    }
    return heap == 0 ? 0 : heap - own; /* a sanitizer has its own heap */
}

/* The log's files, the checkpoint, and the entries that have to be applied again. */
static uint64_t start_bytes(struct replica *r)
{
    struct dl_store_view log;
    /* What the checkpoint began with is read only because it is no real one. */
    uint64_t before = fakedisk_bytes_read(replica_disk(r)) +
                      (uint64_t)fakedisk_file_size(replica_disk(r), "state/data.mdb");
    replica_crash(r, 1.0, 0);
    replica_start(r);
    if (!replica_alive(r))
        return 0;
    dl_store_view(replica_store(r), &log);
    return fakedisk_bytes_read(replica_disk(r)) + state_file_bytes(replica_id(r)) + log.end_pos -
           state_place(replica_state(r)).end - before;
}

static void add_to_mean(double *mean, uint64_t value, uint32_t count)
{
    *mean += ((double)value - *mean) / count;
}

void growth_measure(struct growth *g)
{
    struct world *w = g->w;
    struct quarter *q = &g->quarters[w->now_us < g->run_us ? w->now_us * QUARTERS / g->run_us : QUARTERS - 1];
    struct dl_store_view log;
    dl_store_view(replica_store(w->replica[0]), &log);
    q->rounds++;
    add_to_mean(&q->transactions, w->count.transactions, q->rounds);
    add_to_mean(&q->bytes[MEMORY], unexplained_heap_bytes(w), q->rounds);
    add_to_mean(&q->bytes[CHECKPOINT], state_file_bytes(1), q->rounds);
    add_to_mean(&q->bytes[DISK], log.disk_bytes, q->rounds);
    add_to_mean(&q->bytes[START], start_bytes(w->replica[1]), q->rounds);
}

void growth_at_end(struct growth *g)
{
    const struct quarter *early = &g->quarters[1], *late = &g->quarters[QUARTERS - 1];
    printf("seed %llu: KiB, the mean of each quarter of the run; starts of n0: %llu\n",
           (unsigned long long)g->w->seed, (unsigned long long)replica_incarnation(g->w->replica[0]));
    for (int i = 0; i < FIGURES; i++) {
        double outcomes = (late->transactions - early->transactions) * OUTCOME_BYTES * figures[i].copies;
        double limit = early->bytes[i] * (1 + figures[i].noise) + outcomes + (i == MEMORY ? BLOOM_BYTES : 0);
        printf("  %-36s", figures[i].name);
        for (uint32_t q = 0; q < QUARTERS; q++)
            printf(" %8.0f", g->quarters[q].bytes[i] / 1024);
        printf("  %s (up to %.0f; %.0f for outcomes)\n", late->bytes[i] <= limit ? "flat" : "GROWS",
               limit / 1024, outcomes / 1024);
        if (late->bytes[i] > limit)
            world_fail(g->w, "G1: it grows: %s", figures[i].name);
    }
}

struct growth *growth_new(struct world *w, uint64_t run_us)
{
    struct growth *g = mem_new(1, sizeof *g);
    *g = (struct growth){.w = w, .run_us = run_us};
    return g;
}
