/* readers.c - listReaders and releaseReader: the consumers for which retention keeps messages. */
#include <inttypes.h>

#include "common/protocol/codes.h"
#include "common/protocol/lite.h"
#include "tools/mqadmin/cli/each.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/cli/unknown_names.h"

static int list_group(struct admin *a, const struct route_broker *broker, void *arg, struct err *err)
{
    static const char *const keys[] = {"group", "topic", "liteTopic", "clientId", "broker", "kind", "unread"};
    (void)arg;
    struct remoting_out request = request_of(GET_READERS);
    admin_put_option(a, &request, "group", 'g');
    admin_put_option(a, &request, "topic", 't');
    remoting_put_bool(&request, "onlyUnread", admin_has(a, 'u'));
    remoting_put_bool(&request, "withOffsets", admin_has(a, 'a'));
    struct json_doc *doc;
    int rc = site_group_json(a->site, broker, &request, &doc, err);
    for (const struct json *row = site_first(doc, "readers"); row; row = row->next) {
        for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++)
            report_node(a, json_get(row, keys[i]));
        report_time(a, json_get_i64(row, "expiryTime", 0));
        report_node(a, json_get(row, "claim"));
        report_node(a, json_get(row, "reason"));
    }
    int64_t omitted = rc == 0 ? json_get_i64(json_root(doc), "omitted", 0) : 0;
    if (omitted > 0)
        rc = err_set(err, ERR_TOO_LARGE, "%s has %" PRId64 " more readers; select some with -g, -t or -u",
                     broker->name, omitted);
    json_free(doc);
    return rc;
}

static int list_readers(struct admin *a, struct err *err)
{
    static const struct column columns[] = {{"#Group", "group", -24},
                                            {"#Topic", "topic", -24},
                                            {"#LiteTopic", "liteTopic", -10},
                                            {"#Client", "clientId", -24},
                                            {"#Broker", "broker", -16},
                                            {"#Kind", "kind", -12},
                                            {"#Unread", "unread", 10},
                                            {"#Expires", "expiryTime", -23},
                                            {"#Claim", "claim", -8},
                                            {"#Reason", "reason", 0},
                                            {0}};
    unknown_names_note(a);
    report_table(a, "readers", columns);
    return each_chosen(a, list_group, NULL, err);
}

static const struct admin_verb list_readers_verb = {
    "listReaders",
    "List the readers without offsets that retention knows",
    list_readers,
    VERB_READS | VERB_OF_CLUSTER,
    {{'g', "group", OPT_VALUE, "of this group only"},
     {'t', "topic", OPT_VALUE, "of this topic only"},
     {'u', "unread", OPT_FLAG, "only those with unread messages"},
     {'a', "all", OPT_FLAG, "also the groups that have committed offsets"},
     BROKER_OPTIONS}};

/* Access control needs a group in the request. Given-up transactions have none, so their topic's name stands in. */
static struct str group_to_release(const struct admin *a)
{
    const char *topic = admin_value(a, 't');
    if (admin_has(a, 'g'))
        return str_of(admin_value(a, 'g'));
    if (str_starts(str_of(topic), DLQ_PREFIX))
        return str_of(topic + strlen(DLQ_PREFIX));
    return strcmp(topic, TOPIC_GIVEN_UP) == 0 ? str_of(topic) : STR("");
}

static int release_at_group(struct admin *a, const struct route_broker *broker, void *arg, struct err *err)
{
    (void)arg;
    struct remoting_out request = request_of(RELEASE_READER);
    remoting_put_str(&request, "group", group_to_release(a));
    admin_put_option(a, &request, "topic", 't');
    admin_put_option(a, &request, FIELD_LITE_TOPIC, 'l');
    admin_put_option(a, &request, "clientId", 'i');
    int rc = site_ask_group(a->site, broker, &request, STR(""), NULL, err);
    if (rc == 0)
        report_done(a, broker->replicas[0].address, "released at %s", broker->name);
    return rc;
}

static int release_reader(struct admin *a, struct err *err)
{
    if (group_to_release(a).len == 0)
        return err_set(err, ERR_INVALID,
                       "name the reader's group with -g; only dead letters and " TOPIC_GIVEN_UP " need none");
    return each_chosen(a, release_at_group, NULL, err);
}

static const struct admin_verb release_reader_verb = {
    "releaseReader",
    "Let retention delete what a reader has not read, unless it returns",
    release_reader,
    VERB_CHANGES | VERB_OF_CLUSTER,
    {{'g', "group", OPT_VALUE, "its group; none for dead letters and given-up transactions"},
     {'t', "topic", OPT_REQUIRED, "its topic or light queue"},
     {'i', "clientId", OPT_VALUE, "this broadcasting consumer only"},
     {'l', "liteTopic", OPT_VALUE, "this lite topic only"},
     BROKER_OPTIONS}};

const struct admin_subject reader_verbs = {"Readers", {&list_readers_verb, &release_reader_verb}};
