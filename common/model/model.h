/*
 * model.h - what a topic, a consumer group, a quota, a user and a broker's retention consist of: one row for each
 * setting, from the .def files of this folder. Brokers and tools take names, defaults, checks and effects from here.
 *
 * A value is text without JSON's quotes. An empty one is unset, and means the row's default. Pure; any thread.
 */
#ifndef COMMON_MODEL_H
#define COMMON_MODEL_H

#include "common/json/json.h"
#include "common/protocol/quota.h"

#define MODEL_QUEUES_MAX 65536u /* Limits the queues of a topic on one broker group. */
#define MODEL_TEXT_SIZE  320u   /* Limits a single value, a rule's wording and a row's path, with the NUL. */

/* A role has only rules, which model_rule_effects judges. */
enum model_kind {
    MODEL_TOPIC,
    MODEL_GROUP,
    MODEL_QUOTA,
    MODEL_ROLE,
    MODEL_USER,
    MODEL_RETENTION,
    MODEL_KINDS
};

enum model_id {
    ROW_NONE,
#define SETTING(id, ...)   ROW_##id,
#define RETENTION(id, ...) ROW_##id,
#include "common/model/group.def"
#include "common/model/quota.def"
#include "common/model/retention.def"
#include "common/model/topic.def"
#include "common/model/user.def"
#undef SETTING
#undef RETENTION
    MODEL_ROW_END
};

enum model_type {
    MODEL_SWITCH,
    MODEL_NUMBER,         /* from `min` to `max`, in `unit` */
    MODEL_WORD,           /* one of `words` */
    MODEL_TEXT,           /* of up to `max` bytes */
    MODEL_TOPIC_NAME,     /* the name of an application's topic */
    MODEL_RETENTION_TIME, /* as in common/protocol/reserve_time.h */
    MODEL_SHARE,          /* a switch or a percentage */
    MODEL_NUMBERS,        /* a JSON list, each as MODEL_NUMBER */
    MODEL_ROLE_NAMES,     /* a JSON list of up to `max` names */
    MODEL_OBJECT,         /* a JSON object of the rows that have this one as their parent */
    MODEL_ATTRIBUTES, /* the same, but each member is a string, and requests name only those that change */
};

enum model_flag {
    MODEL_FIXED = 1 << 0,         /* It can be chosen only when the object is created. */
    MODEL_NEEDS_ARCHIVE = 1 << 1, /* Only the default is allowed without an archive. */
    MODEL_PER_MEMBER = 1 << 2,    /* It may differ between the broker groups of a healthy cluster. */
    MODEL_INTERNAL = 1 << 3,      /* It belongs in no definitions file and no form. */
    MODEL_NO_EFFECT = 1 << 4, /* It is stored for RocketMQ's tools, and `help` says why it does nothing. */
    MODEL_OURS = 1 << 5,      /* RocketMQ does not have it, and ignores it in an exported store. */
    MODEL_FIXED_IN_ROCKETMQ = 1 << 6, /* RocketMQ does not let it change. */
    MODEL_SINCE_ROCKETMQ_5 = 1 << 7,  /* Tools send it only if it is given. */
    MODEL_ZERO_IS_UNLIMITED = 1 << 8, /* 0 and less count as the highest value. */
    MODEL_ANY_VALUE = 1 << 9,         /* Brokers take any text for its only word. */
};

/* The changes of a value that have an effect. False is lower than true, and a word is lower than the next one. */
enum model_trigger {
    WHEN_NEVER,
    WHEN_CHANGED,
    WHEN_LOWER,
    WHEN_HIGHER,
    WHEN_BITS_ADDED,
    WHEN_WRITE_BIT_CHANGES,
};

enum model_effect {
    EFFECT_LOSES_MESSAGES = 1 << 0,
    EFFECT_MOVES_KEYS = 1 << 1,
    EFFECT_WIDENS_ACCESS = 1 << 2
};

struct model_row {
    enum model_id id, parent; /* The parent is ROW_NONE at the top of an object. */
    enum model_kind kind;
    enum model_type type;
    const char *name;        /* RocketMQ's, in requests, JSON and files */
    const char *plain;       /* its option in `topic create` and the like, or NULL; rows may share one */
    const char *plain_words; /* "word=value, word=value": what the plain name takes, if that differs */
    const char *field;       /* the catalogue's name for it, if model_field could not derive that */
    const char *field_words; /* "word=value, word=value": what that field holds, if that differs */
    const char *usual;       /* the default, or NULL if there is none */
    const char *initial;     /* what the tools give a new object, if the row has no default */
    int64_t min, max;
    const char *unit;  /* as in common/text/spelling.h */
    const char *words; /* "a, b" */
    const char *rule;  /* what brokers say it must be, if the wording for its type would mislead */
    uint32_t level;    /* Brokers refuse it below this level of broker/state/base/levels.h. */
    unsigned flags;    /* of enum model_flag */
    const char
        *not_migrated; /* If this is set, mqmigrate moves only the default, for want of this feature. */
    enum model_trigger loses, moves, widens; /* When a change has each of the three effects. */
    const char *help;
};

/* ---- rows (model.c); all are static, and NULL means that there is none ---- */

const struct model_row *model_row(enum model_id id);
/* These two walk all rows of a kind in the table's order, in which a parent precedes its members. */
const struct model_row *model_rows(enum model_kind kind);
const struct model_row *model_next(const struct model_row *row);
/* Returns the first row with this name, at any depth. */
const struct model_row *model_find(enum model_kind kind, struct str name);
/* Returns the first row with this plain name. */
const struct model_row *model_find_plain(enum model_kind kind, struct str name);
/* Returns the row with this name directly under `parent`. */
const struct model_row *model_member(enum model_kind kind, enum model_id parent, struct str name);
/* Returns the row for a setting as the catalogue and its differences name it, such as "attribute:reserve.time". */
const struct model_row *model_find_field(enum model_kind kind, struct str field);
/* Writes that name, and returns `text`. */
const char *model_field(const struct model_row *row, char text[MODEL_TEXT_SIZE]);

/* Writes all rows as the schema Model of console/api/openapi.yaml (describe.c, which names the enums above). */
void model_describe(struct jw *w);

static inline const char *model_name(enum model_id id)
{
    return model_row(id)->name;
}

static inline const char *model_quota_name(enum quota_limit limit)
{
    return model_name((enum model_id)(ROW_MESSAGE_RATE + limit));
}

static inline bool model_is_attribute(const struct model_row *row)
{
    return row->parent && model_row(row->parent)->type == MODEL_ATTRIBUTES;
}

static inline bool model_has_members(const struct model_row *row)
{
    return row->type == MODEL_OBJECT || row->type == MODEL_ATTRIBUTES;
}

/* ---- values in JSON (model.c); every object may be NULL ---- */

/* Returns the row's node in the settings of a whole topic, group, quota or user. */
const struct json *model_node(const struct model_row *row, const struct json *settings);
/* Returns that node's value or else the default, which is lent. */
struct str model_value(enum model_id id, const struct json *settings);
/* These three read from the object that directly holds the row, such as the attributes, and give the default if they
 * find nothing that they can read. A number without a default is 0. */
struct str model_get_str(const struct json *holder, enum model_id id);
int64_t model_get_i64(const struct json *holder, enum model_id id);
bool model_get_bool(const struct json *holder, enum model_id id);
/* These two return what the tools give a new object: the row's `initial`, or else its default, or else NULL or 0. */
const char *model_initial(const struct model_row *row);
int64_t model_initial_i64(enum model_id id);
/* Returns the JSON type in which brokers want a single value, or an item of a list. */
enum json_type model_json_type(const struct model_row *row);
/* Writes a checked value with that type. */
void model_write(struct jw *w, const struct model_row *row, struct str value);
/* Writes the members for all defaults at the top of an object, except those of rows with one of the flags `without`. */
void model_write_defaults(struct jw *w, enum model_kind kind, unsigned without);

/* ---- checks (check.c) ---- */

/* Checks a single value as people write it (any case, units, yes and no), and gives it the one spelling that equal
 * meanings share. ERR_INVALID says "NAME must be ...", and never quotes the value, which might be a password. For a
 * list it checks one item. */
int model_check(const struct model_row *row, struct str text, char spelt[MODEL_TEXT_SIZE],
                struct err *err) MUSTCHECK;
/* Does the same for a value that was given under the row's plain name. */
int model_check_plain(const struct model_row *row, struct str text, char spelt[MODEL_TEXT_SIZE],
                      struct err *err) MUSTCHECK;
/* Writes what model_check takes, or model_check_plain, such as "true or false". Returns `text`. */
const char *model_form(const struct model_row *row, bool is_plain, char text[MODEL_TEXT_SIZE]);
/* Checks a single value of a request, which must be spelt exactly. ERR_INVALID says "must be ...". */
int model_check_exact(const struct model_row *row, struct str text, struct err *err) MUSTCHECK;
/* Returns a retention time such as "7days" as brokers take it, in `spelt`. Any other text comes back as it is. */
struct str model_respell(const struct model_row *row, struct str text, char spelt[MODEL_TEXT_SIZE]);
/* Return the value for one of the row's plain words, and the reverse. Any other text comes back as it is. */
struct str model_from_plain(const struct model_row *row, struct str word);
struct str model_to_plain(const struct model_row *row, struct str value);
/* The same for what the catalogue's field holds. */
struct str model_from_field(const struct model_row *row, struct str word);
/* Returns the place of a word in "a, b", in any case, or -1. Sets *spelt if that is not NULL. */
int model_word_index(const char *words, struct str text, struct str *spelt);
/* Returns the most bytes that the name of a topic or a consumer group may have. */
uint32_t model_name_max(enum model_kind kind);
/* Returns true if brokers take this name for an object of the kind. */
bool model_is_name(enum model_kind kind, struct str name);

/* ---- effects (effects.c): sets of enum model_effect. Only brokers can count the messages that would go. ---- */

/* Returns what changing one value can do. Values may also be the catalogue's words, or its "(unset)". */
unsigned model_effects(const struct model_row *row, struct str before, struct str after);
/* The same for one row between two states of a whole object. It also knows how rows bear on each other: a compacted
 * topic without a reserve.time is kept for ever. */
unsigned model_row_effects(const struct model_row *row, const struct json *before, const struct json *after);

struct rule; /* common/auth/rules.h */
/* Returns what replacing an access rule with another for the same resource can do. NULL is no rule. */
unsigned model_rule_effects(const struct rule *before, const struct rule *after);
/* Narrows `rule` so that it allows nothing that `other` refuses. No rule is one that allows no actions. Applying the
 * catalogue's entries depends on this, so its results must stay as they are. */
void model_rule_restrict(struct rule *rule, const struct rule *other);

#endif
