/*
 * live_reader.c - lets a test call mqmigrate's live source: `live_reader HOST:PORT`.
 *
 * Each line of the input has a command and its argument. Each result, also that of the opening, ends with the line
 * "= POSITION" or "! ERROR text".
 */
#include <inttypes.h>
#include <stdlib.h>

#include "common/base/crc.h"
#include "common/base/escape.h"
#include "tools/mqmigrate/live/live.h"

static int print_records(struct source *s, uint32_t wait_ms, struct err *err)
{
    struct source_record r;
    int rc;
    for (; (rc = s->ops->next(s, wait_ms, &r, err)) == 0; wait_ms = 0)
        printf("%" PRIu64 " %u\n", r.message.position, crc32_zlib(r.bytes.p, r.bytes.len));
    return rc == ERR_AGAIN ? 0 : rc;
}

static int print_queue(void *arg, const struct source_queue *q, struct err *err)
{
    (void)arg, (void)err;
    printf("%.*s %u %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", (int)q->topic.len, q->topic.p, q->id, q->min,
           q->max, q->first_position);
    return 0;
}

static int print_keys(struct source *s, enum source_table table, struct err *err)
{
    struct json_doc *doc;
    int rc = s->ops->table(s, table, &doc, err);
    for (const struct json *member = doc ? json_root(doc)->first : NULL; member; member = member->next)
        for (const struct json *row = member->first; row; row = row->next)
            printf("%.*s %.*s\n", (int)member->key.len, member->key.p, (int)row->key.len, row->key.p);
    json_free(doc);
    return rc;
}

static int run(struct source *s, struct str command, const char *argument, struct err *err)
{
    uint64_t number = strtoull(argument, NULL, 10);
    if (str_is(command, "read"))
        return print_records(s, (uint32_t)number, err);
    if (str_is(command, "seek"))
        return s->ops->seek(s, number, err);
    if (str_is(command, "queues"))
        return s->ops->queues(s, str_trim(str_of(argument)), print_queue, NULL, err);
    if (str_is(command, "table"))
        return print_keys(s, (enum source_table)number, err);
    if (str_is(command, "timers")) {
        int rc = s->ops->timer_progress(s, &number, err);
        printf("%" PRIu64 "\n", number);
        return rc;
    }
    ENSURE(str_is(command, "acknowledge"));
    s->ops->acknowledge(s, number);
    return 0;
}

static void print_result(const struct source *s, int rc, const struct err *err)
{
    if (rc == 0)
        printf("= %" PRIu64 "\n", s->position);
    else
        escape_printf("! %s %s\n", err_name(rc), err->text);
    fflush(stdout);
}

int main(int argc, char **argv)
{
    ENSURE(argc == 2);
    struct source *s;
    struct err err;
    int rc = live_open(argv[1], NULL, &s, &err);
    print_result(s, rc, &err);
    if (rc != 0)
        return 0;
    for (char line[512]; fgets(line, sizeof line, stdin);) {
        struct str command = {line, strcspn(line, " ")};
        print_result(s, run(s, command, line + command.len, &err), &err);
    }
    s->ops->close(s);
    return 0;
}
