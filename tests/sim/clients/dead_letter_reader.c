/* dead_letter_reader.c - pulls a group's dead letters from offset 0 on; see dead_letter_reader.h. */
#include "tests/sim/clients/dead_letter_reader.h"

#include <inttypes.h>
#include <stdio.h>

#include "tests/sim/checks/forgetting.h"
#include "tests/sim/clients/channel.h"

#define PAUSE_US (500 * MS)

struct dead_letter_reader {
    struct world *w;
    struct topic_history *topic;
    struct channel *channel;
    char name[32];
    uint64_t offset;
};

static const struct topic_message *first_unread(const struct dead_letter_reader *r)
{
    for (uint64_t number = 0; number < topic_history_count(r->topic); number++) {
        const struct topic_message *m = topic_history_at(r->topic, number);
        if (m->dead_us != NEVER && !m->is_read_as_dead_letter)
            return m;
    }
    return NULL;
}

static void pull(void *arg, uint64_t unused, uint64_t unused_too);

static void on_pulled(void *arg, uint64_t unused, const struct remoting_cmd *answer)
{
    struct dead_letter_reader *r = arg;
    struct world *w = r->w;
    (void)unused;
    world_after(w, PAUSE_US, pull, r, 0, 0);
    /* A follower may not have the topic yet. */
    if (!answer || answer->code == RC_TOPIC_NOT_EXIST || !answer_is_pulled(w, answer, false))
        return;
    struct str left = answer->body;
    for (struct message given; messages_next(w, &left, &given);) {
        struct topic_message *m = topic_history_find(r->topic, given.body);
        if (m)
            m->is_read_as_dead_letter = true;
        w->count.old_dead_letters += given.position < forgetting_begin(w->forgetting);
    }
    r->offset = answer_number(w, answer, "nextBeginOffset");
}

static void pull(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct dead_letter_reader *r = arg;
    (void)unused, (void)unused_too;
    if (r->w->well_us == 0 || !first_unread(r) || !channel_connect(r->channel)) {
        world_after(r->w, PAUSE_US, pull, r, 0, 0);
        return;
    }
    struct remoting_out out;
    request_begin_pull(&out, "TOOLS_CONSUMER", r->name, 0, r->offset, 0);
    channel_send(r->channel, &out, STR(""), on_pulled, 0);
}

static bool is_waiting(void *self, char why[MONITOR_TEXT_MAX])
{
    const struct dead_letter_reader *r = self;
    const struct topic_message *m = first_unread(r);
    if (m)
        snprintf(why, MONITOR_TEXT_MAX, "B47: message %" PRIu64 " cannot be read in %s", m->number, r->name);
    return m != NULL;
}

void dead_letter_reader_start(struct world *w, struct topic_history *topic)
{
    static const struct monitor_ops ops = {.is_waiting = is_waiting};
    struct dead_letter_reader *r = monitor_new(w, &ops, sizeof *r);
    *r = (struct dead_letter_reader){
        .w = w, .topic = topic, .channel = channel_new(w, &(struct channel_opts){.arg = r})};
    snprintf(r->name, sizeof r->name, "%%DLQ%%%s", topic_history_name(topic));
    world_after(w, PAUSE_US, pull, r, 0, 0);
}
