/*
 * audit.h - the audit trail of a broker or a nameserver: who did what, from where, allowed or not.
 * docs/reference/audit.md has the format of its lines.
 *
 * Whoever judges a request calls audit_request, once and whatever the verdict is. The trail decides whether that is
 * worth a line (audit_codes.h). Nothing here waits for the disk or refuses a request: a line that finds no room is
 * counted. All functions take NULL for a trail that is switched off. Loop thread.
 */
#ifndef COMMON_AUDIT_H
#define COMMON_AUDIT_H

#include "common/config/conf.h"
#include "common/json/json.h"
#include "common/rpc/dispatch.h"

#define AUDIT_ANSWER_MS 500u /* the line of a change waits for its answer between once and twice this time */
/* Refusals with the same address, user, code and reason are one *kind*. The first gets a line at once; its repeats get
 * one line with their number after AUDIT_REPEATS_MS. Kinds beyond the two limits are only counted. */
#define AUDIT_REPEATS_MS           10000u
#define AUDIT_KINDS_OF_ADDRESS_MAX 32u
#define AUDIT_KINDS_MAX            256u

struct audit_settings {
    bool enabled, sends, pulls;
    char *dir;
    int64_t file_max_bytes, files_max;
};

/* Rows for a program whose `struct settings` has a `struct audit_settings audit`. */
#define AUDIT_CONF_ROWS(default_dir)                                                           \
    CONF_BOOL_ROW("auditEnable", audit.enabled, "true",                                        \
                  "record changes and refusals, also without access control"),                 \
        CONF_STRING_ROW("auditDir", audit.dir, NULL,                                           \
                        "directory of the audit trail, one per process; unset: " default_dir), \
        CONF_SIZE_ROW("auditFileMaxBytes", audit.file_max_bytes, "16m", 4096, 1ll << 40,       \
                      "size at which a file of the audit trail is rotated"),                   \
        CONF_INT_ROW("auditFilesMax", audit.files_max, "8", 2, 1000, "files",                  \
                     "audit files kept, each for changes, refusals and traffic")

enum audit_verdict {
    AUDIT_UNCHECKED, /* access control is off */
    AUDIT_ALLOWED,
    AUDIT_TOLERATED, /* it would be refused, but aclPermissive lets it pass */
    AUDIT_REFUSED,
};

/* What the judge has found. The texts are lent for the call. */
struct audit_judgement {
    enum audit_verdict verdict;
    const char *request; /* the name of its code; NULL: it has none */
    const char *user;    /* who has proved to be the sender; NULL: nobody */
    const char *why;     /* may be NULL */
};

struct audit;

/* NULL when it is switched off. `server` names this process in each line. Nothing of the arguments is kept, and no file
 * is touched yet. */
struct audit *audit_new(struct loop *loop, const struct audit_settings *s, const char *default_dir,
                        const char *server);
/* Writes what is left, and waits for that. Only when no request can be answered any more. */
void audit_free(struct audit *a);

/* For a request that has just come from its client, before its handler runs. If it asks for a change, req->reply is
 * redirected so that the line can tell the answer. A refusal may also come later, when the client may have gone. */
void audit_request(struct audit *a, struct request *req, const struct audit_judgement *j);

/* A change that no request names, such as an election: begin its line, add members, and end it. The writer is lent
 * until then. NULL: the trail is off. The members must stay below 64 KiB. */
struct jw *audit_begin_event(struct audit *a, const char *event);
void audit_end_event(struct audit *a);

bool audit_is_failing(struct audit *a); /* one of its files cannot be written */
/* Appends the trail's figures as Prometheus text. `prefix` begins their names; `labels` as for metrics_print. */
void audit_print_metrics(struct audit *a, struct bld *out, const char *prefix, const char *labels);

#endif
