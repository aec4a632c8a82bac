/*
 * court.h - a judge over an empty table and a few accounts of a second source, which tests fill in directly; and signed
 * requests for it. Included once by each test program of this room.
 */
#ifndef TESTS_UNIT_ACCESS_COURT_H
#define TESTS_UNIT_ACCESS_COURT_H

#include "broker/pipeline/access/judge.h"
#include "common/auth/signature.h"
#include "common/protocol/codes.h"
#include "tests/unit/broker/state/commands.h"

#define COURT_RULES_MAX 8

static struct court {
    struct judge *judge;
    struct account ann, role;
    struct rule rules[2][COURT_RULES_MAX];
    uint64_t edition;
    union addr peer, trusted; /* trusted: acts as ann without a signature */
    struct buf *frame;
    struct remoting_cmd cmd;
    struct access_verdict verdict;
} court;

static inline const struct account *court_find(void *arg, struct str name)
{
    (void)arg;
    return str_is(name, "ann") ? &court.ann : NULL;
}

static inline const struct account *court_vouch(void *arg, struct str name, const union addr *peer)
{
    (void)arg, (void)name;
    return addr_same(peer, &court.trusted) ? &court.ann : NULL;
}

static inline uint64_t court_edition(void *arg)
{
    (void)arg;
    return court.edition;
}

static inline struct judge_opts court_opts(void)
{
    return (struct judge_opts){.state = rig.state,
                               .authorizes = true,
                               .cluster = STR("Prod"),
                               .trace_topic = STR(TOPIC_TRACE),
                               .second = {court_find, court_vouch, court_edition, NULL}};
}

static inline void court_from(const char *host)
{
    ENSURE(addr_numeric(host, 1, &court.peer));
}

/* The user ann has one role, and neither has a rule. */
static inline void court_open(void)
{
    setup();
    court = (struct court){.ann = {.subject = "User:ann",
                                   .secret = "sesame",
                                   .enabled = true,
                                   .role_count = 1,
                                   .rules = court.rules[0]},
                           .role = {.subject = "Role:staff", .rules = court.rules[1]}};
    court.ann.roles[0] = &court.role;
    court_from("10.0.0.1");
    ENSURE(addr_numeric("192.0.2.1", 1, &court.trusted));
    struct judge_opts opts = court_opts();
    court.judge = judge_new(&opts);
}

static inline void court_close(void)
{
    judge_free(court.judge);
    buf_unref(court.frame);
    remoting_release(&court.cmd);
    teardown();
}

static inline struct rule *court_rule(struct account *a, bool allows, uint32_t actions, const char *resource)
{
    ENSURE(a->rule_count < COURT_RULES_MAX);
    struct rule *r = &a->rules[a->rule_count++];
    *r = (struct rule){.actions = actions, .allows = allows};
    ENSURE(resource_parse(str_of(resource), &r->resource, NULL) == 0);
    return r;
}
#define allow(actions, resource) court_rule(&court.ann, true, actions, resource)
#define deny(actions, resource)  court_rule(&court.ann, false, actions, resource)

/* Judges the request as signed by `user`; NULL: by nobody. */
static inline enum finding court_judge(const char *user, const char *secret, const struct remoting_out *out,
                                       struct str body)
{
    struct signer signer = {.access_key = str_of(user)};
    signature_key_init(&signer.key, str_of(secret));
    buf_unref(court.frame);
    ENSURE((user ? signature_encode(&signer, out, body, &court.frame)
                 : remoting_encode(out, body.p, body.len, &court.frame)) == 0);
    ENSURE(remoting_decode(court.frame->data, court.frame->len, &court.cmd, NULL) == 0);
    judge_request(court.judge, &court.cmd, &court.peer, &court.verdict);
    return court.verdict.finding;
}

/* `fields`: "key", "value", ..., NULL. */
static inline enum finding court_ask(const char *user, const char *secret, int32_t code, const char *body,
                                     const char *const *fields)
{
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, code, 1, false);
    for (; *fields; fields += 2)
        remoting_put_str(&out, fields[0], str_of(fields[1]));
    return court_judge(user, secret, &out, str_of(body));
}
#define FIELDS(...)          ((const char *const[]){__VA_ARGS__, NULL})
#define may(code, ...)       (court_ask("ann", "sesame", code, "", FIELDS(__VA_ARGS__)) == FOUND_ALLOWED)
#define may_with(code, body) (court_ask("ann", "sesame", code, body, FIELDS(NULL)) == FOUND_ALLOWED)
#define may_send(topic)      may(SEND_MESSAGE_V2, "b", topic)
#define may_pull(topic)      may(PULL_MESSAGE, "topic", topic, "consumerGroup", "g")

/* Every place in which any body names a topic or a group. */
#define BODY_NAMING(topic, group)                                                                      \
    "{\"topic\":\"" topic "\",\"consumerGroup\":\"" group "\",\"groupName\":\"" group                  \
    "\",\"mqSet\":[{\"topic\":\"" topic "\"}],"                                                        \
    "\"topicConfigList\":[{\"topicName\":\"" topic "\"}],\"groupConfigList\":[{\"groupName\":\"" group \
    "\"}],\"topicList\":[\"" topic "\"],\"groupNameList\":[\"" group "\"],"                            \
    "\"subscriptionSet\":[{\"topic\":\"" topic "\",\"group\":\"" group "\"}],"                         \
    "\"topics\":[{\"topic\":\"" topic "\"}],"                                                          \
    "\"acks\":[{\"t\":\"" topic "\",\"c\":\"" group "\"}],"                                            \
    "\"consumerDataSet\":[{\"groupName\":\"" group "\",\"subscriptionDataSet\":[{\"topic\":\"" topic   \
    "\"}]}]}"

#endif
