/* load.c - see load.h. */
#include "tests/chaos/load.h"

#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "common/base/clock.h"
#include "common/base/ensure.h"
#include "common/json/json.h"

#define WRONG_SHOWN      5u
#define FIGURES_MAX      16u
#define REPORT_MAX_BYTES 65536u

static const char *namesrv;
static uint64_t seed, end_ms;

static struct wrong {
    atomic_uint count;
    char texts[WRONG_SHOWN][LMQ_ERROR_TEXT_MAX + 100];
} *wrong;
static uint32_t figure_count;
static struct {
    const char *name;
    int64_t value;
} figures[FIGURES_MAX];

void load_begin(int argc, char **argv)
{
    if (argc != 4 || atoi(argv[3]) <= 0) {
        fprintf(stderr, "usage: %s NAMESRV SEED SECONDS\n", argv[0]);
        exit(2);
    }
    namesrv = argv[1];
    seed = strtoull(argv[2], NULL, 10);
    end_ms = clock_mono_ms() + (uint64_t)atoi(argv[3]) * 1000;
    wrong = load_shared(sizeof *wrong);
}

void *load_shared(size_t size)
{
    void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ENSURE(memory != MAP_FAILED);
    return memory;
}

uint64_t load_end_ms(void)
{
    return end_ms;
}

const char *load_text(uint32_t number)
{
    static _Thread_local char text[16];
    snprintf(text, sizeof text, "%u", number);
    return text;
}

struct rng load_draw(uint32_t number)
{
    struct rng r;
    rng_seed(&r, seed * LOAD_NUMBERS_MAX + number);
    return r;
}

lmq_client *load_connect(const char *order)
{
    const char *const settings[] = {"sendMsgTimeout", "20000", order ? "consumeOrder" : NULL, order, NULL};
    return client_of(namesrv, settings);
}

lmq_message *load_message(const char *topic, uint32_t number)
{
    const char *text = load_text(number);
    lmq_message *m = lmq_message_new(topic, text, strlen(text));
    ENSURE(m && lmq_message_set_keys(m, text) == LMQ_OK);
    return m;
}

uint32_t load_number(const lmq_message *message)
{
    unsigned long number = strtoul(lmq_message_keys(message), NULL, 10);
    if (number < LOAD_NUMBERS_MAX && strcmp(load_text((uint32_t)number), lmq_message_keys(message)) == 0)
        return (uint32_t)number;
    load_wrong("a message that nobody sent: keys %.40s", lmq_message_keys(message));
    return LOAD_NUMBERS_MAX;
}

void load_judge(uint32_t number, enum load_fate fate, uint32_t seen, const char *story)
{
    if (fate == LOAD_ONCE && seen == 0)
        load_wrong("message %u (%s) is lost", number, story);
    else if (fate == LOAD_NEVER && seen > 0)
        load_wrong("message %u (%s) has come all the same", number, story);
    else if (seen > 1)
        load_wrong("message %u (%s) has come %u times", number, story, seen);
}

void load_wrong(const char *format, ...)
{
    va_list args;
    uint32_t i = atomic_fetch_add(&wrong->count, 1);
    va_start(args, format);
    if (i < WRONG_SHOWN)
        vsnprintf(wrong->texts[i], sizeof wrong->texts[i], format, args);
    va_end(args);
}

void load_figure(const char *name, int64_t value)
{
    ENSURE(figure_count < FIGURES_MAX);
    figures[figure_count].name = name;
    figures[figure_count++].value = value;
}

int load_report(void)
{
    uint32_t wrong_count = atomic_load(&wrong->count);
    struct bld text = bld_of(REPORT_MAX_BYTES);
    struct jw w = jw_of(&text);
    jw_object(&w);
    for (uint32_t i = 0; i < figure_count; i++) {
        jw_key(&w, figures[i].name);
        jw_i64(&w, figures[i].value);
    }
    jw_key(&w, "wrong");
    jw_i64(&w, wrong_count);
    jw_key(&w, "first");
    jw_array(&w);
    for (uint32_t i = 0; i < wrong_count && i < WRONG_SHOWN; i++)
        jw_cstr(&w, wrong->texts[i]);
    jw_end_array(&w);
    jw_end_object(&w);
    struct buf *b = bld_take(&text);
    ENSURE(b);
    printf("%.*s\n", (int)b->len, (const char *)b->data);
    buf_unref(b);
    return wrong_count > 0;
}
