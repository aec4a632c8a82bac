/*
 * object_calls.c - calls an object store for object_client.py. The arguments are the store's options. Each line of
 * input is a call, and is answered with a line that holds the name of the error and a text.
 */
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/files/whole_file.h"
#include "common/objects/object_store.h"

#define THREADS 4
#define WORDS   5

static struct object_store *store;

static int save(int rc, struct buf **bytes, const char *path)
{
    if (rc != 0)
        return rc;
    FILE *f = fopen(path, "w");
    ENSURE(f && fwrite((*bytes)->data, 1, (*bytes)->len, f) == (*bytes)->len && fclose(f) == 0);
    return 0;
}

static int print_entry(void *arg, const char *name, uint64_t size)
{
    (void)arg;
    printf("+ %s %" PRIu64 "\n", name, size);
    return 0;
}

/* The threads share folders, which their deletes remove while the others put. */
static void *churn(void *arg)
{
    struct err *err = arg;
    char name[64];
    snprintf(name, sizeof name, "churn/deep/%" PRIxPTR, (uintptr_t)arg);
    for (int i = 0, rc = 0; i < 20 && rc == 0; i++) {
        struct buf *got = NULL;
        rc = object_store_put(store, name, str_of(name), err);
        if (rc == 0)
            rc = object_store_get(store, name, sizeof name, &got, err);
        ENSURE(rc != 0 || str_is(buf_str(got), name));
        if (rc == 0)
            rc = object_store_delete(store, name, err);
        buf_unref(got);
    }
    return NULL;
}

static int churn_in_threads(struct err *err)
{
    pthread_t threads[THREADS];
    struct err errors[THREADS] = {0};
    for (int i = 0; i < THREADS; i++)
        ENSURE(pthread_create(&threads[i], NULL, churn, &errors[i]) == 0);
    for (int i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
        if (errors[i].code != 0)
            *err = errors[i];
    }
    return err->code;
}

static void print_stats(void)
{
    struct object_store_stats *s = object_store_stats(store);
    static const char *const names[] = {"put", "get", "list", "delete"};
    for (int i = 0; i < OBJECT_REQUESTS; i++)
        print_entry(NULL, names[i], metric_get(&s->requests[i]));
    print_entry(NULL, "failures", metric_get(&s->failures));
    print_entry(NULL, "put_bytes", metric_get(&s->put_bytes));
    print_entry(NULL, "get_bytes", metric_get(&s->get_bytes));
}

/* The words are: verb, name, file, length, offset. */
static int call(char *const word[WORDS], struct buf **bytes, struct err *err)
{
    struct str verb = str_of(word[0]);
    const char *name = word[1], *file = word[2];
    uint32_t len = (uint32_t)strtoul(word[3], NULL, 10);
    if (str_is(verb, "put")) {
        ENSURE(whole_file_read(file, 1u << 30, bytes, err) == 0);
        return object_store_put(store, name, buf_str(*bytes), err);
    }
    if (str_is(verb, "put_verified")) {
        ENSURE(whole_file_read(file, 1u << 30, bytes, err) == 0);
        return object_store_put_verified(store, name, buf_str(*bytes), READ_RANGES, err);
    }
    if (str_starts(verb, "compare_")) {
        ENSURE(whole_file_read(file, 1u << 30, bytes, err) == 0);
        enum read_style style = str_is(verb, "compare_whole") ? READ_WHOLE : READ_RANGES;
        return object_store_compare(store, name, buf_str(*bytes), style, err);
    }
    if (str_is(verb, "get"))
        return save(object_store_get(store, name, len, bytes, err), bytes, file);
    if (str_is(verb, "read"))
        return save(object_store_read(store, name, strtoull(word[4], NULL, 10), len, bytes, err), bytes,
                    file);
    if (str_is(verb, "delete"))
        return object_store_delete(store, name, err);
    if (str_is(verb, "list"))
        return object_store_list(store, name, print_entry, NULL, err);
    if (str_is(verb, "probe"))
        return object_store_probe(store, name, err);
    if (str_is(verb, "churn"))
        return churn_in_threads(err);
    ENSURE(str_is(verb, "stats"));
    print_stats();
    return 0;
}

static void answer(int rc, const struct err *err)
{
    ENSURE(rc == 0 || rc == err->code);
    printf("%s %s\n", rc ? err_name(rc) : "OK", rc ? err->text : "");
    fflush(stdout);
}

static void on_signal(int number)
{
    (void)number;
    object_store_cancel(store);
}

int main(int argc, char **argv)
{
    ENSURE(argc == 8);
    enum object_addressing addressing = (enum object_addressing)strtol(argv[4], NULL, 10);
    const struct object_store_options options = {argv[1], argv[2], argv[3], addressing,
                                                 argv[5], argv[6], argv[7]};
    struct err err;
    int rc = object_store_open(&options, &store, &err);
    signal(SIGPIPE, SIG_IGN);
    sigaction(SIGUSR1, &(struct sigaction){.sa_handler = on_signal, .sa_flags = SA_RESTART}, NULL);
    answer(rc, &err);
    for (char line[4096]; store && fgets(line, sizeof line, stdin);) {
        char *word[WORDS], *rest = line;
        for (int i = 0; i < WORDS; i++)
            word[i] = strsep(&rest, "\t\n");
        ENSURE(word[WORDS - 1]);
        struct buf *bytes = NULL;
        err = (struct err){0};
        answer(call(word, &bytes, &err), &err);
        buf_unref(bytes);
    }
    object_store_close(store);
    return 0;
}
