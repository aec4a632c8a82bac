/* check.c - see check.h. */
#include "broker/check.h"

#include <strings.h>

#include "broker/identity.h"
#include "common/log.h"

#define WAY_TO_A_GROUP                                                                                      \
    "Give all replicas one brokerName and dLegerPeers=n0-host:40911;n1-host:40911;n2-host:40911, and each " \
    "its own dLegerSelfId; see docs/configuration.md"

static bool is_given_as(const struct conf *conf, const char *key, const char *word)
{
    struct str given = conf_given(conf, key);
    return given.len == strlen(word) && strncasecmp(given.p, word, given.len) == 0;
}

int check_replication_mode(const struct conf *conf, struct err *err)
{
    const struct settings *s = conf->settings;
    if (conf_given(conf, "brokerConfigPaths").len > 0)
        return err_set(err, ERR_INVALID,
                       "brokerConfigPaths: there is no broker container. Start one mqbroker for each file");
    if (s->peers && s->peers[strspn(s->peers, ";")] != '\0')
        return 0;
    int64_t id = 0;
    const char *key = is_given_as(conf, "enableControllerMode", "true")         ? "enableControllerMode"
                      : is_given_as(conf, "brokerRole", "SLAVE")                ? "brokerRole"
                      : str_to_i64(conf_given(conf, "brokerId"), &id) && id > 0 ? "brokerId"
                                                                                : NULL;
    if (key)
        return err_set(err, ERR_INVALID,
                       "%s=%s without dLegerPeers would start a second, empty master: only Raft groups "
                       "replicate. " WAY_TO_A_GROUP,
                       key, conf_given(conf, key).p);
    if (is_given_as(conf, "brokerRole", "SYNC_MASTER"))
        LOG_WARN("no other broker gets a copy of the messages", "brokerRole=SYNC_MASTER cure=\"%s\"",
                 WAY_TO_A_GROUP);
    return 0;
}

int check_settings(struct conf *conf, struct err *err)
{
    struct front front = {.conf = conf, .settings = conf->settings};
    struct identity identity = {0};
    int rc = check_replication_mode(conf, err);
    return rc != 0 ? rc : identity_read(&front, &identity, err);
}
