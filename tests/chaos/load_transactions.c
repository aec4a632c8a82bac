/*
 * load_transactions.c - transactions that are committed, rolled back, or left to the broker's questions, by producers
 * that die between the half message and the decision. See load.h.
 *
 * Some processes are members of one producer group. What they know of each transaction is in memory that they share; it
 * stands for the database of a real program, and outlives who dies. In the end the first process reads the topic:
 * each committed transaction is there once, no other is, and none waits for a decision.
 */
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/ensure.h"
#include "common/json/json.h"
#include "common/protocol/codes.h"
#include "tests/chaos/load.h"
#include "tests/chaos/topic.h"

#define TOPIC          "chaos_transactions"
#define GROUP          "chaos_transactions"
#define BROKER         "RaftNode00" /* as deploy/cluster.sh calls it */
#define PRODUCERS      4
#define PAUSE_US       20000u /* of each, between two transactions */
#define ANSWER_MS      5000u
#define JSON_NODES_MAX 1000000u

enum stage {
    UNSENT,
    SENDING, /* nobody knows yet whether the broker has it */
    DONE,    /* the program's transaction has run: its decision counts */
    FAILED,  /* the send has failed before that: whatever the broker has is rolled back */
};
struct transaction {
    atomic_int stage, questions;
};
static struct shared {
    atomic_uint count;
    atomic_int idle; /* producers that send no more */
    struct transaction at[LOAD_NUMBERS_MAX];
} *shared;

/* What the seed wants. */
enum way { TOLD, ASKED, ASKED_TWICE, DIES };
static const struct {
    const char *story;
    uint32_t weight;
} ways[] = {[TOLD] = {"decided at once", 50},
            [ASKED] = {"decided when asked", 25},
            [ASKED_TWICE] = {"decided when asked again", 12},
            [DIES] = {"its producer died before the decision", 13}};
struct plan {
    lmq_decision decision;
    enum way way;
};

static struct plan plan_of(uint32_t number)
{
    struct rng r = load_draw(number);
    struct plan p = {rng_below(&r, 10) < 6 ? LMQ_COMMIT : LMQ_ROLLBACK, TOLD};
    for (uint64_t left = rng_below(&r, 100); left >= ways[p.way].weight; p.way++)
        left -= ways[p.way].weight;
    return p;
}

/* ---- a producer ---- */

static lmq_decision run(void *arg, const char *message_id)
{
    (void)message_id;
    uint32_t number = *(const uint32_t *)arg;
    struct plan p = plan_of(number);
    atomic_store(&shared->at[number].stage, DONE);
    if (p.way == DIES)
        raise(SIGKILL);
    return p.way == TOLD ? p.decision : LMQ_UNDECIDED;
}

static lmq_decision answer(void *arg, const lmq_message *message)
{
    (void)arg;
    uint32_t number = load_number(message);
    if (number == LOAD_NUMBERS_MAX)
        return LMQ_ROLLBACK;
    struct transaction *t = &shared->at[number];
    int stage = atomic_load(&t->stage);
    if (stage != DONE)
        return stage == SENDING ? LMQ_UNDECIDED : LMQ_ROLLBACK;
    bool first = atomic_fetch_add(&t->questions, 1) == 0;
    struct plan p = plan_of(number);
    return first && p.way == ASKED_TWICE ? LMQ_UNDECIDED : p.decision;
}

static void send_next(lmq_producer *producer)
{
    uint32_t number = atomic_fetch_add(&shared->count, 1);
    ENSURE(number < LOAD_NUMBERS_MAX);
    struct transaction *t = &shared->at[number];
    int sending = SENDING;
    lmq_error error;
    lmq_message *m = load_message(TOPIC, number);
    atomic_store(&t->stage, SENDING);
    if (lmq_producer_send_in_transaction(producer, m, run, &number, &error) != LMQ_OK)
        load_wrong("transaction %u: %s", number, error.text);
    (void)atomic_compare_exchange_strong(&t->stage, &sending, FAILED);
    lmq_message_free(m);
}

/* Never returns. Who does not send any more still answers questions, until the first process ends. */
static void produce(void)
{
    lmq_error error;
    lmq_producer *producer;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    must(lmq_producer_new(load_connect(NULL), GROUP, &producer, &error), &error);
    must(lmq_producer_on_check(producer, answer, NULL), &error);
    do { /* at least one: who has never sent is not connected, and cannot be asked */
        send_next(producer);
        usleep(PAUSE_US);
    } while (clock_mono_ms() < load_end_ms());
    atomic_fetch_add(&shared->idle, 1);
    while (true)
        pause();
}

/* ---- the first process: it has one thread as long as it forks ---- */

static void start_producer(void)
{
    pid_t child = fork();
    ENSURE(child >= 0);
    if (child == 0)
        produce();
}

/* Returns when all producers have sent what they had to; who dies before is replaced. */
static void keep_producers(void)
{
    int status, deaths = 0;
    for (int i = 0; i < PRODUCERS; i++)
        start_producer();
    while (atomic_load(&shared->idle) < PRODUCERS) {
        for (; waitpid(-1, &status, WNOHANG) > 0; deaths++) {
            if (!WIFSIGNALED(status) || WTERMSIG(status) != SIGKILL)
                load_wrong("a producer has ended by itself, with wait status %d", status);
            start_producer();
        }
        usleep(LOAD_LOOK_US);
    }
    load_figure("producersKilled", deaths);
}

/* How many transactions wait for a decision; -1: the broker does not say. */
static int64_t count_undecided(lmq_client *client)
{
    const char *const fields[] = {"producerGroup", GROUP, NULL};
    lmq_answer *answer;
    struct json_doc *doc;
    struct err err;
    if (lmq_client_request(client, BROKER, TRANSACTION_LIST, fields, NULL, 0, ANSWER_MS, &answer, NULL) !=
        LMQ_OK)
        return -1;
    int64_t count = -1;
    struct str body;
    body.p = lmq_answer_body(answer, &body.len);
    if (lmq_answer_code(answer) == RC_SUCCESS && json_parse(body, JSON_NODES_MAX, &doc, &err) == 0) {
        const struct json *list = json_get(json_root(doc), "transactions");
        count = list ? (int64_t)json_count(list) : -1;
        json_free(doc);
    }
    lmq_answer_free(answer);
    return count;
}

static uint32_t seen[LOAD_NUMBERS_MAX];

static void take(const lmq_message *message)
{
    uint32_t number = load_number(message);
    if (number < LOAD_NUMBERS_MAX)
        seen[number]++;
}

/* When nothing is undecided, nothing more can come. */
static void read_all(void)
{
    lmq_client *client = load_connect(NULL);
    struct topic *topic = topic_open(client, TOPIC);
    uint64_t until_ms = clock_mono_ms() + LOAD_SETTLE_MS;
    int64_t left = -1;
    bool whole = false;
    while (!(left == 0 && whole) && clock_mono_ms() < until_ms) {
        if (left != 0 && (left = count_undecided(client)) != 0)
            usleep(LOAD_LOOK_US);
        whole = topic_read(topic, take);
    }
    if (left != 0)
        load_wrong("%lld transactions are undecided after %u ms", (long long)left, LOAD_SETTLE_MS);
    if (!whole)
        load_wrong("topic " TOPIC " could not be read within %u ms", LOAD_SETTLE_MS);
    topic_close(topic);
    lmq_client_free(client);
}

int main(int argc, char **argv)
{
    load_begin(argc, argv);
    shared = load_shared(sizeof *shared);
    keep_producers();
    read_all();

    uint32_t count = atomic_load(&shared->count), committed = 0, asked = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct plan p = plan_of(i);
        char story[80];
        bool commits = atomic_load(&shared->at[i].stage) == DONE && p.decision == LMQ_COMMIT;
        snprintf(story, sizeof story, "%s, %s", commits ? "committed" : "rolled back", ways[p.way].story);
        load_judge(i, commits ? LOAD_ONCE : LOAD_NEVER, seen[i], story);
        committed += commits;
        asked += atomic_load(&shared->at[i].questions) > 0;
    }
    load_figure("transactions", count);
    load_figure("committed", committed);
    load_figure("asked", asked);
    return load_report();
}
