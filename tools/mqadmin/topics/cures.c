/* cures.c - see cures.h. */
#include "tools/mqadmin/topics/cures.h"

#include <sys/param.h>

#include "common/base/cut.h"
#include "common/json/json_put.h"
#include "tools/mqadmin/cli/hint.h"
#include "tools/mqadmin/cli/report.h"

#define COMMAND_MAX_BYTES 16384u
#define ID_SIZE           256u /* A longer message id is not put into a command. */
#define NEWEST_MESSAGES   32u  /* that showKeys prints */
#define RELAY_FACTOR      4u   /* a relay's target has so many times the queues of its source, ... */
#define RELAY_QUEUES_MIN  64u  /* ... but at least relayTopic's default, and no more than brokers allow */
#define RELAY_QUEUES_MAX  1024u

#define SKIP_TEXT \
    "Make this message a dead letter; if its listener never returns, restart the client afterwards"
#define AT_QUEUE "group reset {group} --topic {topic} --broker {broker} --queue {queue} --offset "

/* put_value fills in each {name} of a command. Where a code has several rows, we take the first that can be filled in.
 * No command runs updateTopic or updateSubGroup: they would reset each setting that it leaves out to the default. */
static const struct cure {
    const char *code, *text, *command;
    bool changes;
} cures[] = {
    {"showStack", "See what the client's threads are doing", "consumerStatus -g {group} -i {client} -s",
     false},
    {"showStack", "See what the clients' threads are doing", "consumerStatus -g {group} -s", false},
    {"readBrokerLog", "Look for \"a message cannot be delivered\" in the leader's log, which names the cause",
     NULL, false},
    {"restartClient", "Restart the client; what it has not committed is delivered again", NULL, false},
    {"skipMessage", SKIP_TEXT,
     "group skip {group} --topic {topic} --broker {broker} --queue {queue} --offset {stalled}", true},
    {"skipMessage", SKIP_TEXT, "group skip {group} --topic {topic} --id {id}", true},
    {"listLetters", "Look at the dead letters, and then resend or discard them", "dlq list {group}", false},
    {"addClients", "Start more clients, up to one for each queue", NULL, false},
    {"addPopClients", "Start more clients; with POP they share all queues", NULL, false},
    {"usePop",
     "Let all clients share the queues by POP, if they are Java 5 push consumers with clientRebalance off",
     "setConsumeMode -c {cluster} -g {group} -t {topic} -m POP", true},
    {"startClient", "Start clients that subscribe to the topic; they go on where the group stands", NULL,
     false},
    {"relayTopic", "Copy the backlog into a wider topic, to which the clients must then subscribe",
     "relayTopic -g {group} -s {topic} -t {topic}Wide -q {wider}", true},
    {"widenTopic", "Add queues for the messages to come, with --queues and --keepOrder of topic alter", NULL,
     false},
    {"skipBacklog", "Pass over all that waits, if it is no longer needed",
     "group reset {group} --topic {topic} --to end", true},
    {"showKeys", "Look for a frequent key among the newest messages of the queue",
     "tail {topic} --exit --verbose -b {broker} -i {queue} -o {newest}", false},
    {"resumeGroup", "Resume the group", "group alter {group} --enabled true", true},
    {"deleteGroup", "Remove the group, if it is gone for good", "group delete {group} --cluster {cluster}",
     true},
    {"resetOffset", "Pass over all that waits, or give --to the time at which the group is to begin",
     "group reset {group} --topic {topic} --to {now}", true},
    {"resetOffset", "Read a queue that has no offset from its oldest message", AT_QUEUE "{min}", true},
    {"setToMin", "Go on at the oldest message that is kept", AT_QUEUE "{min}", true},
    {"setToMax", "Go on at the end of the queue", AT_QUEUE "{max}", true},
    {"alignSubscriptions", "Finish the deployment, or give each kind of client a group of its own",
     "consumerStatus -g {group}", false},
};

/* ---- commands ---- */

static uint64_t number_of(struct str name, const struct summary *s)
{
    struct place p = summary_bookmark(s).place;
    if (str_is(name, "queue"))
        return s->worst_queue;
    if (str_is(name, "min"))
        return p.begin;
    if (str_is(name, "max"))
        return p.end;
    if (str_is(name, "stalled"))
        return place_stalled_offset(&p);
    if (str_is(name, "newest"))
        return MAX(p.end, p.begin + NEWEST_MESSAGES) - NEWEST_MESSAGES;
    ENSURE(str_is(name, "wider"));
    uint64_t queues = MAX(RELAY_QUEUES_MIN, (uint64_t)RELAY_FACTOR * s->worst_share->queue_count);
    return MIN(queues, RELAY_QUEUES_MAX);
}

static bool put_value(struct bld *out, struct str name, const struct summary *s, const struct route_broker *b,
                      struct str id)
{
    if (str_is(name, "group"))
        return hint_put_word(out, s->worst->group->name);
    if (str_is(name, "topic"))
        return hint_put_word(out, s->worst->topic->name);
    /* Not for a group that has offsets on other queues: it would lose its backlog there. */
    if (str_is(name, "now"))
        return !is_known(s->lag) && hint_put_word(out, "now");
    char word[ID_SIZE];
    if (str_is(name, "id"))
        return str_copy(id, word, sizeof word) && hint_put_word(out, word);
    if (!b) /* the others are about the worst queue */
        return false;
    if (str_is(name, "stalled") && summary_bookmark(s).place.pop == PLACE_POP_LITE)
        return false;
    if (str_is(name, "client")) /* the last to pull; unless it holds a message, it may have left long ago */
        return summary_bookmark(s).place.in_flight > 0 && hint_put_word(out, summary_bookmark(s).client);
    if (str_is(name, "broker"))
        return hint_put_word(out, b->name);
    if (str_is(name, "cluster"))
        return hint_put_word(out, b->cluster);
    bld_fmt(out, "%llu", (unsigned long long)number_of(name, s));
    return true;
}

/* NULL: the cure has none, or a value is not known. */
static struct buf *command_of(const struct admin *a, const struct cure *cure, const struct summary *s,
                              const struct route_broker *b, struct str id)
{
    if (!cure->command)
        return NULL;
    struct bld out = bld_of(COMMAND_MAX_BYTES);
    bool complete = true;
    bld_str(&out, STR("mqadmin "));
    for (struct str left = str_of(cure->command); left.len > 0 && complete;) {
        bld_str(&out, str_cut(&left, '{'));
        complete = left.len == 0 || put_value(&out, str_cut(&left, '}'), s, b, id);
    }
    hint_put_connection(&out, a);
    bld_str(&out, cure->changes ? STR(" --dry-run") : STR(""));
    struct buf *command = complete ? bld_take(&out) : NULL;
    bld_drop(&out);
    return command;
}

/* The sentence for a code. *command is the caller's, or NULL. */
static const char *explain(const struct admin *a, const char *code, const struct summary *s,
                           const struct route_broker *b, struct str id, struct buf **command)
{
    const char *text = code;
    *command = NULL;
    for (size_t i = 0; i < sizeof cures / sizeof cures[0] && !*command; i++)
        if (strcmp(cures[i].code, code) == 0) {
            text = cures[i].text;
            *command = command_of(a, &cures[i], s, b, id);
        }
    return text;
}

/* ---- reporting ---- */

void cures_note(struct admin *a, const struct summary *s, const struct route_broker *b, struct str id)
{
    struct advice advice = summary_advice(s);
    for (const char **code = advice.cures; *code; code++) {
        struct buf *command;
        report_note(a, "    - %s.\n", explain(a, *code, s, b, id, &command));
        if (command)
            report_note(a, "        %.*s\n", (int)command->len, (const char *)command->data);
        buf_unref(command);
    }
}

void cures_report(struct admin *a, const struct summary *s, const struct route_broker *b, struct str id)
{
    struct advice advice = summary_advice(s);
    struct admin_out o;
    admin_out_begin(&o);
    jw_array(&o.w);
    for (const char **code = advice.cures; *code; code++) {
        struct buf *command;
        jw_object(&o.w);
        jw_put_cstr(&o.w, "cure", *code);
        jw_put_cstr(&o.w, "text", explain(a, *code, s, b, id, &command));
        jw_key(&o.w, "command");
        if (command)
            jw_str(&o.w, buf_str(command));
        else
            jw_raw(&o.w, STR("null"));
        jw_end_object(&o.w);
        buf_unref(command);
    }
    jw_end_array(&o.w);
    report_json(a, admin_out_text(&o));
    bld_drop(&o.text);
}
