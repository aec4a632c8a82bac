/*
 * deletetopic.c - how long the loop of a broker is held up while a large topic is deleted: the replicated state
 * alone, with its checkpoint and its thread, no sockets and no log.
 *
 *   deletetopic [-d DIRECTORY] [-n MILLIONS_OF_MESSAGES] [-q QUEUES]
 *
 * Fills a topic, deletes it, and goes on applying messages to another one until nothing of the first is left in the
 * checkpoint. Prints one line of JSON: the processor time of the turn that applied the deletion, of the longest turn
 * after it, and of the longest one that took note of a finished checkpoint before. Index blocks are not written: 100
 * million messages would make 2.4 GB of them, which the deletion does not touch.
 */
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "broker/state/checkpoint/checkpoint.h"
#include "broker/state/state.h"
#include "common/runtime/loop.h"
#include "proto/command.pb-c.h"

#define MESSAGES     500u /* in one entry */
#define TURN_ENTRIES 4u   /* applied in each turn while the topic goes */
#define FLUSH_BYTES  (4u << 20)
#define LOOK_TURNS   50u /* between two looks into the checkpoint */

static struct checkpoint disk; /* LMDB; the state sees it through `thin` */
static struct loop *loop;
static struct state *state;
static struct dl_place place;
static double longest_flush_ms; /* turn of the loop that ended a checkpoint, before the deletion */
static uint8_t *entry;
static size_t entry_len;

static double thread_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (double)t.tv_sec * 1e3 + (double)t.tv_nsec / 1e6;
}

static int write_without_blocks(void *impl, const struct checkpoint_batch *batch)
{
    struct checkpoint_batch thin = *batch;
    thin.block_count = 0;
    return disk.write(impl, &thin);
}

static void apply(uint32_t kind, const uint8_t *body, size_t len)
{
    place.index++;
    place.term = 1;
    place.end += 48 + len;
    const struct state_result *r = state_apply(state, place, kind, body, (uint32_t)len);
    if (r->code != 0) {
        fprintf(stderr, "deletetopic: refused: %s\n", r->remark);
        exit(1);
    }
    if (state_dirty_bytes(state) >= FLUSH_BYTES && !state_flushing(state))
        state_flush(state, NULL, NULL);
}

static void apply_command(uint32_t kind, const ProtobufCMessage *command)
{
    uint8_t body[512];
    apply(kind, body, protobuf_c_message_pack(command, body));
}

static void put_topic(char *name, uint32_t queues)
{
    Ledgermq__Command__TopicConfig config = LEDGERMQ__COMMAND__TOPIC_CONFIG__INIT;
    Ledgermq__Command__TopicPut put = LEDGERMQ__COMMAND__TOPIC_PUT__INIT;
    config.name = name;
    config.read_queues = config.write_queues = queues;
    config.perm = 6;
    put.topic = &config;
    apply_command(CMD_TOPIC_PUT, &put.base);
}

/* An entry of MESSAGES small messages; only the queue differs from one entry to the next. */
static void make_entry(const char *topic)
{
    struct message m = {.topic = str_of(topic), .body = STR("x"), .store_ms = 1000};
    entry_len = MESSAGES * message_size(&m);
    entry = realloc(entry, entry_len);
    for (size_t at = 0; at < entry_len; at += message_size(&m))
        message_encode(&m, entry + at);
}

static void send_to(uint32_t queue)
{
    for (size_t at = 0; at < entry_len; at += entry_len / MESSAGES)
        put_be32(entry + at + 12, queue);
    apply(CMD_MESSAGES, entry, entry_len);
}

static void turn(uint32_t wait_ms)
{
    double begun = thread_ms();
    loop_turn(loop, wait_ms);
    double took = thread_ms() - begun;
    longest_flush_ms = took > longest_flush_ms ? took : longest_flush_ms;
}

static void flush_all(void)
{
    state_flush(state, NULL, NULL);
    while (state_flushing(state))
        turn(100);
}

static int stop_at_first(void *arg, struct str key, struct str value)
{
    (void)arg;
    (void)key;
    (void)value;
    return ERR_EXISTS;
}

/* What consumers leave behind: a lock and an offset for each queue. */
static void consume(uint32_t queues)
{
    uint32_t uid = state_topic(state, STR("large"))->uid;
    for (uint32_t i = 0; i < queues; i++) {
        Ledgermq__Command__QueueRef ref = LEDGERMQ__COMMAND__QUEUE_REF__INIT, *refs = &ref;
        Ledgermq__Command__QueuesLock lock = LEDGERMQ__COMMAND__QUEUES_LOCK__INIT;
        Ledgermq__Command__OffsetCommit one = LEDGERMQ__COMMAND__OFFSET_COMMIT__INIT, *list = &one;
        Ledgermq__Command__OffsetsCommit commit = LEDGERMQ__COMMAND__OFFSETS_COMMIT__INIT;
        ref.topic = "large";
        lock.group = one.group = "readers";
        lock.client_id = "client";
        lock.now_ms = 1;
        lock.expire_ms = 60000;
        lock.queues = &refs;
        commit.commits = &list;
        lock.n_queues = commit.n_commits = 1;
        one.topic_uid = uid;
        ref.queue_id = one.queue_id = i;
        apply_command(CMD_QUEUES_LOCK, &lock.base);
        apply_command(CMD_OFFSETS_COMMIT, &commit.base);
    }
}

static void fill(uint64_t messages, uint32_t queues)
{
    put_topic("large", queues);
    consume(queues);
    make_entry("large");
    for (uint64_t i = 0; i < messages / MESSAGES; i++) {
        send_to((uint32_t)(i % queues));
        while (state_flushing(state) && state_dirty_bytes(state) >= FLUSH_BYTES)
            turn(100);
        turn(0);
    }
    put_topic("other", 4);
    make_entry("other");
    flush_all();
}

static void measure(uint64_t messages, uint32_t queues)
{
    Ledgermq__Command__TopicDelete del = LEDGERMQ__COMMAND__TOPIC_DELETE__INIT;
    del.name = "large";
    double begun = thread_ms(), longest = 0;
    apply_command(CMD_TOPIC_DELETE, &del.base);
    double deletion = thread_ms() - begun;
    uint64_t turns = 0;
    state_flush(state, NULL, NULL);
    do {
        begun = thread_ms();
        for (uint32_t i = 0; i < TURN_ENTRIES; i++)
            send_to(i);
        loop_turn(loop, 1);
        double took = thread_ms() - begun;
        longest = took > longest ? took : longest;
        turns++;
    } while (turns % LOOK_TURNS != 0 || state_flushing(state) ||
             disk.scan(disk.impl, STR("x"), stop_at_first, NULL) == ERR_EXISTS);
    printf("{\"section\": \"deletetopic\", \"messages\": %llu, \"queues\": %u, \"deletionMs\": %.3f, "
           "\"longestTurnMs\": %.3f, \"turns\": %llu, \"longestFlushMs\": %.3f}\n",
           (unsigned long long)messages, queues, deletion, longest, (unsigned long long)turns,
           longest_flush_ms);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *where)
{
    (void)st;
    (void)type;
    (void)where;
    return remove(path);
}

int main(int argc, char **argv)
{
    const char *parent = ".";
    uint64_t messages = 100000000;
    uint32_t queues = 16;
    char dir[4096];
    for (int option; (option = getopt(argc, argv, "d:n:q:")) != -1;) {
        if (option == 'd')
            parent = optarg;
        else if (option == 'n')
            messages = strtoull(optarg, NULL, 10) * 1000000;
        else if (option == 'q')
            queues = (uint32_t)strtoul(optarg, NULL, 10);
        else
            return 2;
    }
    snprintf(dir, sizeof dir, "%s/deletetopic-%ld", parent, (long)getpid());
    struct err err;
    if (checkpoint_lmdb_open(dir, "bench", 1, &disk, &err) != 0) {
        fprintf(stderr, "deletetopic: %s\n", err.text);
        return 1;
    }
    struct checkpoint thin = disk;
    thin.write = write_without_blocks;
    loop = loop_new();
    struct worker *worker = worker_new(loop, "state", 1);
    struct state_opts opts = {.checkpoint = &thin, .worker = worker};
    int rc = state_open(&opts, &state, &err);
    ENSURE(rc == 0);
    fill(messages, queues);
    measure(messages, queues);
    state_close(state);
    worker_free(worker);
    loop_free(loop);
    disk.close(disk.impl);
    free(entry);
    return nftw(dir, remove_one, 8, FTW_DEPTH | FTW_PHYS) != 0;
}
