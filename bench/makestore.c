/* makestore.c - writes the commit log and consume queues of a RocketMQ store with one topic, for imports.py. */
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/files/folders.h"
#include "common/protocol/message.h"

#define QUEUES           8u
#define BODY_BYTES       1024u
#define LOG_FILE_BYTES   (UINT64_C(1) << 30)
#define QUEUE_FILE_BYTES 6000000u
#define ROW_BYTES        20u
#define FILLER_BYTES     8u
#define FILLER_MAGIC     0xCBD43194u

/* Files of one size, each named after the position of its first byte. */
struct series {
    char directory[PATH_MAX / 2];
    uint64_t file_bytes, end;
    FILE *file;
};

static void close_file(struct series *s)
{
    if (s->file && (fflush(s->file) != 0 || ftruncate(fileno(s->file), (off_t)s->file_bytes) != 0 ||
                    fdatasync(fileno(s->file)) != 0 || fclose(s->file) != 0))
        fatal("cannot complete a file in %s", s->directory);
    s->file = NULL;
}

static void append(struct series *s, const void *data, size_t len)
{
    if (s->end % s->file_bytes == 0) {
        close_file(s);
        char path[PATH_MAX];
        (void)snprintf(path, sizeof path, "%s/%020" PRIu64, s->directory, s->end);
        s->file = folders_make(path, NULL) == 0 ? fopen(path, "wxe") : NULL;
    }
    if (!s->file || fwrite(data, len, 1, s->file) != 1)
        fatal("cannot write a new file in %s", s->directory);
    s->end += len;
}

static void append_message(struct series *log, struct series *queue, uint64_t number)
{
    static char body[BODY_BYTES];
    put_be64(body, number);
    char properties[64];
    (void)snprintf(properties, sizeof properties, "UNIQ_KEY\001%032" PRIX64 "\002", number);
    struct message m = {.topic = STR("bench"),
                        .queue_id = (int32_t)(number % QUEUES),
                        .body = {body, sizeof body},
                        .properties = str_of(properties),
                        .born_ms = clock_wall_ms(),
                        .store_ms = clock_wall_ms()};
    uint8_t record[2 * BODY_BYTES] = {0}, row[ROW_BYTES] = {0};
    uint64_t size = message_size(&m), rest = log->file_bytes - log->end % log->file_bytes;
    if (size + FILLER_BYTES > rest) {
        put_be64(record, rest << 32 | FILLER_MAGIC);
        append(log, record, rest);
    }
    message_encode(&m, record);
    message_patch(record, number / QUEUES, log->end);
    put_be64(row, log->end);
    put_be32(row + 8, (uint32_t)size);
    append(log, record, size);
    append(queue, row, sizeof row);
}

int main(int argc, char **argv)
{
    int64_t count;
    if (argc != 3 || !str_to_i64(str_of(argv[2]), &count) || count < 1) {
        (void)fputs("usage: makestore DIRECTORY MESSAGES\n", stderr);
        return 2;
    }
    static struct series log = {.file_bytes = LOG_FILE_BYTES}, queues[QUEUES];
    (void)snprintf(log.directory, sizeof log.directory, "%s/commitlog", argv[1]);
    for (uint32_t i = 0; i < QUEUES; i++) {
        queues[i].file_bytes = QUEUE_FILE_BYTES;
        (void)snprintf(queues[i].directory, sizeof queues[i].directory, "%s/consumequeue/bench/%u", argv[1],
                       i);
    }
    for (uint64_t number = 0; number < (uint64_t)count; number++)
        append_message(&log, &queues[number % QUEUES], number);
    close_file(&log);
    for (uint32_t i = 0; i < QUEUES; i++)
        close_file(&queues[i]);
    return 0;
}
