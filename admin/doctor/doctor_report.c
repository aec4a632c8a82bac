/* doctor_report.c - writes the doctor's findings as sentences and as JSON; see doctor_report.h. */
#include "admin/doctor/doctor_report.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/cut.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"

static const struct {
    const char *name, *seen, *fix;
} words[DOCTOR_CHECKS] = {
#define CHECK(id, name, seen, fix) {name, seen, fix},
#include "admin/doctor/checks.def"
#undef CHECK
};

/* ---- the list ---- */

struct doctor_place doctor_place_of(struct str broker, struct str replica, const char *address)
{
    struct doctor_place place = {0};
    (void)str_copy(broker, place.broker, sizeof place.broker);
    (void)str_copy(replica, place.replica, sizeof place.replica);
    (void)str_copy(str_of(address), place.address, sizeof place.address);
    return place;
}

struct doctor_finding *doctor_report_add(struct doctor_report *r, enum doctor_check check,
                                         enum doctor_severity severity, const struct doctor_place *place)
{
    r->findings = mem_grow(r->findings, r->count, &r->cap, sizeof *r->findings);
    uint32_t at = r->count++;
    for (; at > 0 && r->findings[at - 1].severity < severity; at--)
        r->findings[at] = r->findings[at - 1];
    r->findings[at] = (struct doctor_finding){.check = check, .severity = severity, .place = *place};
    return &r->findings[at];
}

void doctor_set_text(struct doctor_finding *f, const char *name, struct str text)
{
    ENSURE(f->value_count < DOCTOR_VALUES_MAX);
    struct doctor_value *value = &f->values[f->value_count++];
    size_t len = text.len < DOCTOR_VALUE_MAX ? text.len : DOCTOR_VALUE_MAX - 1;
    /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): the index is below text.len. */
    while (len > 0 && len < text.len && ((uint8_t)text.p[len] & 0xc0) == 0x80) /* not within a character */
        len--;
    value->name = name;
    if (len > 0)
        memcpy(value->text, text.p, len);
    value->text[len] = '\0';
}

void doctor_set_number(struct doctor_finding *f, const char *name, int64_t number)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRId64, number);
    doctor_set_text(f, name, str_of(text));
}

void doctor_report_make_critical(struct doctor_report *r, uint32_t index)
{
    struct doctor_finding raised = r->findings[index];
    raised.severity = DOCTOR_CRITICAL;
    for (; index > 0 && r->findings[index - 1].severity < DOCTOR_CRITICAL; index--)
        r->findings[index] = r->findings[index - 1];
    r->findings[index] = raised;
}

void doctor_report_drop(struct doctor_report *r, enum doctor_check check)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < r->count; i++)
        if (r->findings[i].check != check)
            r->findings[kept++] = r->findings[i];
    r->count = kept;
}

uint32_t doctor_report_count(const struct doctor_report *r, enum doctor_severity severity)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < r->count; i++)
        count += r->findings[i].severity == severity;
    return count;
}

/* ---- words ---- */

const char *doctor_check_name(enum doctor_check check)
{
    return words[check].name;
}

enum doctor_check doctor_check_named(struct str name)
{
    enum doctor_check check = 0;
    while (check < DOCTOR_CHECKS && !str_is(name, words[check].name))
        check++;
    return check;
}

const char *doctor_severity_name(enum doctor_severity severity)
{
    static const char *const names[DOCTOR_SEVERITIES] = {"note", "warning", "critical"};
    return names[severity];
}

static const char *value_of(const struct doctor_finding *f, struct str name)
{
    for (uint32_t i = 0; i < f->value_count; i++)
        if (str_is(name, f->values[i].name))
            return f->values[i].text;
    ENSURE(name.len == 0);
    return "";
}

static const char *fill(const char *sentence, const struct doctor_finding *f, char text[DOCTOR_TEXT_MAX])
{
    text[0] = '\0';
    for (struct str left = str_of(sentence); left.len > 0;) {
        struct str plain = str_cut(&left, '{'), name = str_cut(&left, '}');
        size_t len = strlen(text);
        snprintf(text + len, DOCTOR_TEXT_MAX - len, "%.*s%s", (int)plain.len, plain.p, value_of(f, name));
    }
    return text;
}

const char *doctor_seen(const struct doctor_finding *f, char text[DOCTOR_TEXT_MAX])
{
    return fill(words[f->check].seen, f, text);
}

const char *doctor_fix(const struct doctor_finding *f, char text[DOCTOR_TEXT_MAX])
{
    return fill(words[f->check].fix, f, text);
}

/* ---- JSON ---- */

static void put_or_null(struct jw *w, const char *key, const char *text)
{
    jw_key(w, key);
    if (text[0] != '\0')
        jw_cstr(w, text);
    else
        jw_raw(w, STR("null"));
}

static void write_finding(const struct doctor_finding *f, struct jw *w)
{
    char text[DOCTOR_TEXT_MAX];
    jw_object(w);
    jw_put_cstr(w, "check", doctor_check_name(f->check));
    jw_put_cstr(w, "severity", doctor_severity_name(f->severity));
    put_or_null(w, "broker", f->place.broker);
    put_or_null(w, "replica", f->place.replica);
    put_or_null(w, "address", f->place.address);
    jw_put_cstr(w, "seen", doctor_seen(f, text));
    jw_put_cstr(w, "fix", doctor_fix(f, text));
    jw_put_object(w, "values");
    for (uint32_t i = 0; i < f->value_count; i++)
        jw_put_cstr(w, f->values[i].name, f->values[i].text);
    jw_end_object(w);
    jw_end_object(w);
}

void doctor_report_write(const struct doctor_report *r, struct jw *w)
{
    bool is_well = r->count == 0 || r->findings[0].severity == DOCTOR_NOTE;
    jw_object(w);
    jw_put_cstr(w, "verdict", is_well ? "ok" : doctor_severity_name(r->findings[0].severity));
    jw_put_u64(w, "nameservers", r->nameservers);
    jw_put_u64(w, "groups", r->groups);
    jw_put_u64(w, "replicas", r->replicas);
    jw_put_array(w, "findings");
    for (uint32_t i = 0; i < r->count; i++)
        write_finding(&r->findings[i], w);
    jw_end_array(w);
    jw_end_object(w);
}
