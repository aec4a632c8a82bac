/*
 * plan.h - a change to a cluster as a list of steps, which an operator can read before anything happens.
 *
 * A *step* gives one thing at one broker group a new value: an offset, a topic's settings, the leader. Its *kind* knows
 * how to read and write such a thing. A *preview* turns the operator's arguments into steps. The rest is the same for
 * every change: seeing whether a plan still holds, applying it, reading it back, and undoing it (undo.h).
 *
 * A write is sent once. Without an answer its result is "unknown", and the plan stops there.
 * One thread at a time may use a plan; the calls wait for the brokers.
 */
#ifndef CLIENT_ADMIN_PLANS_PLAN_H
#define CLIENT_ADMIN_PLANS_PLAN_H

#include "admin/members.h"
#include "admin/plans/value.h"
#include "admin/share.h"
#include "admin/site.h"

#define PLAN_WARNINGS_MAX 16u
#define PLAN_NAME_MAX     400u /* bytes of a name in the arguments */
#define PLAN_LISTED_MIN \
    16u /* So many topics or groups are read and written in lists, and fewer one by one. */
#define PLAN_NODES_MAX \
    32000000u /* This limits the JSON values in the arguments, which may define all topics and groups. */
#define PLAN_TEXT_MAX_BYTES (15u << 20)

enum step_result {
    STEP_PLANNED,
    STEP_DONE,
    STEP_UNCHANGED,
    STEP_REFUSED,
    STEP_UNKNOWN,
    STEP_NOT_TRIED,
    STEP_FOLLOWING
};

/* The plan frees all texts. */
struct step {
    const struct step_kind *kind;
    char *broker, *topic, *group; /* which thing; "" where it does not apply */
    char *subject;                /* The topic, user or role of a quota or account, or "". */
    int64_t queue_id;             /* -1 where it does not apply */
    char *before, *after;         /* value.h */
    char *now;                    /* what was read last, if `was_read` */
    char *password;               /* A user's new one, or NULL. It is never shown. */
    char *remark;                 /* What the broker has said of a write that it has made, or NULL. */
    bool was_read;
    bool is_implied;   /* Nobody has named it for this broker group: it only follows from a file's entry. */
    bool breaks_order; /* It adds a broker group to a topic that has ordered messages elsewhere. */
    bool is_local;     /* A hidden step is meant for its broker group only, and is not shared. */
    bool may_readmit;  /* It gives a file's account to a group that is down, and may have revoked it. */
    bool widens;       /* The catalogue says that it widens access, which its values do not show. */
    bool is_before_unknown;    /* Only a direct plan and a setting allow that. */
    int64_t min, max;          /* offsets of its queue */
    int64_t skipped, repeated; /* messages that a group will miss, or get again; -1: unknown */
    /* Of the messages above its offset that a POP group has finished, a reset passes or repeats so many. */
    int64_t finished_passed, finished_repeated;
    int64_t unread;   /* messages that its consumer group is owed, and gives up; -1: unknown */
    int64_t messages; /* that are deleted, sent or moved; -1: unknown */
    char *deletions;  /* value.h: what it takes away (deletion.h), or NULL */
    enum step_result result;
    bool is_absent;           /* Its broker group is down, so it is read from and written to the catalogue. */
    struct share_names named; /* The change sets these fields, even where their values stay. */
};

/* Lent to a plan for as long as it asks anybody. */
struct plan_context {
    struct site site;
    uint32_t steps_max;
    void *arg; /* for a preview that says so */
    /* If it is set, the plan is a *direct* one (direct.h) for this broker group alone, and needs no nameserver. */
    const struct route_broker *target;
    /* With this, a preview for a whole cluster sets `members`, and has steps for the absent ones (sharing.h). */
    bool shares;
    const struct cluster_members *members; /* or NULL; whoever runs direct plans sets it, and shares */
    const struct plan
        *preceding; /* For a plan that is only a check: the one that will run before it, or NULL. */
};

/* When a topic is written with a request for a safe resize (admin/resize.h). */
enum plan_resizing {
    RESIZING_IF_CHANGED,
    RESIZING_ALWAYS, /* Asking for the present numbers ends a resize that is under way. */
    RESIZING_NEVER,  /* The numbers are set at once. */
};

struct plan {
    struct plan_context context;
    struct json_doc *doc;
    const struct json *args; /* in `doc` */
    struct route *cluster;   /* all broker groups */
    struct cluster_members members;
    struct step *steps;
    uint32_t count, cap;
    bool overflowed;
    enum plan_resizing resizing;
    bool drops_offsets;                      /* a group that is deleted takes its offsets along */
    bool is_topic_new;                       /* No group had the topic in `args` when the plan was made. */
    const char *warnings[PLAN_WARNINGS_MAX]; /* static codes, such as "clientsOnline" */
    uint32_t warning_count;
    struct topic_lists *topic_lists; /* or NULL; see plan_may_be_elsewhere */
    struct share_names following;    /* These absent members will get the hidden or shared steps later. */
    char *outlook; /* value.h: what is left after these steps, for a change that takes several plans */
};

/* A *run* is `count` neighbouring steps of one kind at one broker group. */
typedef int step_run_fn(struct plan *p, struct step *run, uint32_t count, struct err *err);

/* All functions but `write` may be NULL. */
struct step_kind {
    const char *name;
    uint32_t run_max; /* 0 is 1 */
    bool of_queues;   /* the steps of a run have one topic and one group as well */
    bool is_object;   /* a topic or group: the value NULL deletes it */
    bool of_subjects; /* Its steps name a subject instead of a topic or group. */
    /* The catalogue carries its objects, but does not show them, so absent members have no steps. The subject is the
     * object's full name, and `named` has the fields to share; a step without fields or `after` deletes it. */
    bool is_hidden;
    const char *prefix; /* of its objects in the cluster's catalogue, or NULL if that has none */
    /* Make a value of the settings that a broker tells. NULL: they are the value. */
    void (*value_of)(char **value, const struct json *settings);
    /* Set `now`. */
    step_run_fn *read;
    /* Make `after` true for those that are STEP_PLANNED, with plan_tell. After ERR_UNSUPPORTED for several steps it
     * is called for each alone. */
    step_run_fn *write;
    /* Work out the numbers of messages and the warnings, and whether it is STEP_UNCHANGED. */
    void (*weigh)(struct plan *p, struct step *s);
    /* Does the operator's yes to `shown` cover `fresh`, which it may adjust? NULL: if their values are equal. */
    bool (*holds)(const struct step *shown, struct step *fresh);
};

/* Add steps as p->args say, and change nothing in the cluster. ERR_INVALID names a wrong argument. */
typedef int plan_preview(struct plan *p, struct err *err);

/* ---- for runner.h, and for those who only read a plan ---- */

/* `args` is a JSON object. *out is NULL after an error. */
int plan_make(const struct plan_context *context, plan_preview *preview, struct str args, struct plan **out,
              struct err *err) MUSTCHECK;
void plan_free(struct plan *p); /* NULL is allowed */
/* Both come from the same arguments. True: `fresh` now does what `shown` has promised. False: it is of no more use. */
bool plan_holds(const struct plan *shown, struct plan *fresh);
/* Write until a step fails, whose error is returned, and read back. Then every step has its result, except
 * that the steps of absent members are left to sharing.h after a success. */
int plan_apply(struct plan *p, struct err *err) MUSTCHECK;
/* Free all that plan_holds does not need of `shown`, and return about how many bytes are left. */
size_t plan_shrink(struct plan *p);

/* Of the steps that have, or may have, an effect. */
struct plan_sums {
    int64_t skipped, repeated, messages;
    int64_t uncounted; /* steps whose numbers are unknown */
};
struct plan_sums plan_sums(const struct plan *p);
bool plan_warns(const struct plan *p, const char *code);
/* "planned", "done", "unchanged", "refused", "unknown", "notTried", "following" */
const char *step_result_name(enum step_result result);

/* ---- for previews and kinds ---- */

/* Valid until the next one is added. Beyond steps_max the last step is replaced, and plan_make will fail. */
struct step *plan_add(struct plan *p, const struct step_kind *kind, const char *broker, struct str topic,
                      struct str group);
/* Lets a preview for topics, consumer groups or quotas have steps at absent members. */
void plan_load_members(struct plan *p);
/* Returns the running groups and then the absent members, from *at = 0 on, and NULL after the last. */
const struct route_broker *plan_next_group(const struct plan *p, uint32_t *at);
bool plan_is_absent(const struct plan *p, const char *broker);
/* Returns false if it is certain that no other running group has the step's topic, or has it as a static one. Only a
 * large plan can tell, from lists that it reads once. */
bool plan_may_be_elsewhere(struct plan *p, const struct step *s, bool as_static);
/* Gives the step a copy of the subject. */
void step_set_subject(struct step *s, struct str subject);
/* Read `before` of the steps from number `first` on. */
int plan_read(struct plan *p, uint32_t first, struct err *err) MUSTCHECK;
/* Returns true if `rc` says that the key was denied the last question, and the plan is direct. */
bool plan_goes_on_without(const struct plan *p, int rc);
/* For a `write` that has failed before it came to these steps of its run. */
void plan_stop_at(struct step *first, const struct step *end);
/* Remove the steps that `keeps` does not want. */
void plan_keep(struct plan *p, bool (*keeps)(const struct step *s));
bool step_has_before(const struct step *s);
void plan_warn(struct plan *p, const char *code);
/* A `weigh`: a step whose values are equal is not written. */
void plan_spare_equal(struct plan *p, struct step *s);
/* The arguments of an undo are the change that it undoes. Returns true if that had this warning. */
bool plan_undoes_warning(const struct plan *p, const char *code);
/* An argument that must be a name. Lent by the plan. */
int plan_name(const struct plan *p, const char *key, struct str *out, struct err *err) MUSTCHECK;
/* The same as a copy. */
int plan_copy_name(const struct plan *p, const char *key, char out[PLAN_NAME_MAX + 1],
                   struct err *err) MUSTCHECK;
/* Leaves in p->cluster only the groups of plan_selects_broker. ERR_INVALID if there is none. */
int plan_narrow_cluster(struct plan *p, struct err *err) MUSTCHECK;
/* An argument that must be a whole number within min..max. */
int plan_number(const struct plan *p, const char *key, int64_t min, int64_t max, int64_t *out,
                struct err *err) MUSTCHECK;
/* The arguments "cluster" and "broker" (a name or an address) are absent, or mean this group. */
bool plan_selects_broker(const struct plan *p, const struct route_broker *b);

/* Ask the replicas of a group in turn until one answers. A refusal is ERR_NO_ROUTE (no such topic), ERR_NOT_FOUND (no
 * such group or offset), ERR_UNSUPPORTED or ERR_INVALID. `answer` is zeroed after an error. */
int plan_ask(struct plan *p, const char *broker, struct remoting_out *q, struct str body,
             struct answer *answer, struct err *err) MUSTCHECK;
/* The same with the body parsed: json_free(*out). */
int plan_ask_json(struct plan *p, const char *broker, struct remoting_out *q, struct str body,
                  struct json_doc **out, struct err *err) MUSTCHECK;
/* All topics or groups of the broker: see admin/listing.h. */
int plan_ask_list(struct plan *p, const char *broker, int32_t code, struct json_doc **out,
                  struct err *err) MUSTCHECK;
/* Send a change once, to the replica that has answered last. `answer` may be NULL. ERR_TIMEOUT, ERR_CLOSED and
 * ERR_NOT_LEADER from a `write` mean that the change may have been made; other errors, that it was not.
 * A direct plan tries the other replicas too. */
int plan_tell(struct plan *p, const char *broker, struct remoting_out *q, struct str body,
              struct answer *answer, struct err *err) MUSTCHECK;
/* Sends a change that the broker answers alike when it is repeated. Without an answer it asks again. */
int plan_tell_repeatable(struct plan *p, const char *broker, struct remoting_out *q,
                         struct err *err) MUSTCHECK;

#endif
