/* doctor_report.h - the findings of doctor.h, with their words (checks.def) and their JSON. Pure. */
#ifndef CLIENT_ADMIN_DOCTOR_REPORT_H
#define CLIENT_ADMIN_DOCTOR_REPORT_H

#include "client/route/route.h"
#include "common/net/addr.h"

#define DOCTOR_VALUES_MAX 5u
#define DOCTOR_VALUE_MAX  400u
#define DOCTOR_TEXT_MAX   1024u

enum doctor_check {
#define CHECK(id, name, seen, fix) CHECK_##id,
#include "admin/doctor/checks.def"
#undef CHECK
    DOCTOR_CHECKS
};

enum doctor_severity { DOCTOR_NOTE, DOCTOR_WARNING, DOCTOR_CRITICAL, DOCTOR_SEVERITIES };

/* Parts that do not apply are empty. */
struct doctor_place {
    char broker[ROUTE_NAME_MAX], replica[16], address[ADDRESSES_TEXT_MAX];
};

struct doctor_finding {
    enum doctor_check check;
    enum doctor_severity severity;
    struct doctor_place place;
    uint32_t value_count;
    struct doctor_value {
        const char *name; /* static; stands as {name} in the sentences */
        char text[DOCTOR_VALUE_MAX];
    } values[DOCTOR_VALUES_MAX];
};

/* Zeroed memory is empty. free(findings). */
struct doctor_report {
    uint32_t nameservers, groups, replicas; /* that were asked */
    bool is_development; /* A broker runs with --dev, and was spared the checks for production. */
    uint32_t count, cap;
    struct doctor_finding *findings; /* the most severe first */
};

/* A part that is too long is left empty. */
struct doctor_place doctor_place_of(struct str broker, struct str replica, const char *address);
/* The finding is lent until the next one is added. */
struct doctor_finding *doctor_report_add(struct doctor_report *r, enum doctor_check check,
                                         enum doctor_severity severity, const struct doctor_place *place);
void doctor_set_text(struct doctor_finding *f, const char *name, struct str text);
void doctor_set_number(struct doctor_finding *f, const char *name, int64_t number);
/* Raises the finding at `index`, which may move it and others. */
void doctor_report_make_critical(struct doctor_report *r, uint32_t index);
void doctor_report_drop(struct doctor_report *r, enum doctor_check check);
uint32_t doctor_report_count(const struct doctor_report *r, enum doctor_severity severity);

const char *doctor_check_name(enum doctor_check check);
enum doctor_check doctor_check_named(struct str name); /* DOCTOR_CHECKS: there is none */
const char *doctor_severity_name(enum doctor_severity severity);
/* What was seen, and what to do. They may contain any bytes that a server has sent. */
const char *doctor_seen(const struct doctor_finding *f, char text[DOCTOR_TEXT_MAX]);
const char *doctor_fix(const struct doctor_finding *f, char text[DOCTOR_TEXT_MAX]);
/* One object: the output of `mqadmin doctor --json`, and the console's answer. */
void doctor_report_write(const struct doctor_report *r, struct jw *w);

#endif
