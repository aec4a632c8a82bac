/*
 * rules.h - one rule of access control as plain data, and its texts. The model and the texts are those of RocketMQ's
 * ACL 2.0: "on Topic:orders*, Pub and Sub, from 10.0.0.0/8: Allow". What rules mean for a request is decided in
 * broker/pipeline/access. Pure functions; any thread.
 *
 * The parsers fail with ERR_INVALID and name the text. Words are compared without regard to case, names exactly.
 * Apply refuses what resource_parse and rule_read refuse, so to accept more there takes a new level (levels.h).
 */
#ifndef COMMON_AUTH_RULES_H
#define COMMON_AUTH_RULES_H

#include "common/base/buf.h"
#include "common/net/source.h"

#define ACCOUNT_NAME_MAX   128u /* bytes */
#define ACCOUNT_SECRET_MAX 256u
#define ACCOUNT_ROLES_MAX  16u
#define ACCOUNT_RULES_MAX  1000u /* of one user or role */

#define RESOURCE_NAME_MAX  255u /* bytes */
#define RESOURCE_TEXT_SIZE (sizeof "Namespace:*" + RESOURCE_NAME_MAX)
#define RULE_SOURCES_MAX   32u

enum resource_type { RESOURCE_ANY, RESOURCE_CLUSTER, RESOURCE_NAMESPACE, RESOURCE_TOPIC, RESOURCE_GROUP };
/* From the least to the most specific. */
enum resource_pattern { PATTERN_ANY, PATTERN_PREFIX, PATTERN_LITERAL };

/* "*", "Topic:*", "Topic:abc*" or "Topic:abc". */
struct resource {
    enum resource_type type;
    enum resource_pattern pattern;
    uint32_t name_len;
    char name[RESOURCE_NAME_MAX + 1]; /* without the star; "" with PATTERN_ANY */
};

/* Bits of a set. "All" is ACTIONS_ALL. */
enum action {
    ACTION_PUB = 1 << 0,
    ACTION_SUB = 1 << 1,
    ACTION_CREATE = 1 << 2,
    ACTION_UPDATE = 1 << 3,
    ACTION_DELETE = 1 << 4,
    ACTION_GET = 1 << 5,
    ACTION_LIST = 1 << 6,
    ACTIONS_ALL = (1 << 7) - 1,
};

/* Rules of POLICY_DEFAULT count only where none of POLICY_CUSTOM does. */
enum policy_type { POLICY_CUSTOM, POLICY_DEFAULT };

struct rule {
    enum policy_type policy;
    uint32_t actions; /* not 0 */
    bool allows;
    uint32_t source_count; /* 0: from everywhere */
    struct resource resource;
    struct source sources[RULE_SOURCES_MAX];
};

/* 1 to ACCOUNT_NAME_MAX bytes of printable ASCII, without blanks and commas. */
bool account_name_ok(struct str name);
/* 1 to ACCOUNT_SECRET_MAX bytes without control characters, and no blank at either end: it must fit a key file. */
bool account_secret_ok(struct str secret);

/* A star may stand at the end only. A name is printable ASCII without blanks and commas. */
int resource_parse(struct str text, struct resource *out, struct err *err) MUSTCHECK;
void resource_text(const struct resource *r, char text[RESOURCE_TEXT_SIZE]);
bool resource_same(const struct resource *a, const struct resource *b);
const char *resource_type_name(enum resource_type type); /* "Topic"; static */

/* One word, such as "Pub" or "All": its bits are added to *actions. */
int action_parse(struct str word, uint32_t *actions, struct err *err) MUSTCHECK;
/* Takes one action out of the set, or all for "All", and returns the word (static). NULL: the set is empty. */
const char *actions_next(uint32_t *actions);

/* "Custom" or "Default"; the empty text is POLICY_CUSTOM. */
int policy_parse(struct str word, enum policy_type *out, struct err *err) MUSTCHECK;
const char *policy_name(enum policy_type policy);

/* "Allow" or "Deny". */
int decision_parse(struct str word, bool *allows, struct err *err) MUSTCHECK;
const char *decision_name(bool allows);

/* A rule as log entries and the checkpoint have it (docs/internals/formats/state.md). rule_read: false when it is
 * none. */
#define RULE_BYTES_MAX (6 + RESOURCE_TEXT_SIZE + RULE_SOURCES_MAX * sizeof(struct source))
void rule_write(struct bld *to, const struct rule *r);
bool rule_read(struct rd *from, struct rule *out);

#endif
