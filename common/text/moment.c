/* moment.c - parses a point in time as people type it; see moment.h. */
#include "common/text/moment.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/text/spelling.h"

#define FORMS                                                                     \
    "beginning, end, 10m (ago), 2026-12-27 08:00:00, the same with Z or +08:00, " \
    "or seconds or ms since 1970 are wanted"
#define EARLIEST_MAX_MS 1000 /* scripts write 0 or 1 for "from the beginning" */
#define HOUR_S          3600
#define DAY_S           86400

struct civil {
    int year, month, day, hour, minute, second, ms;
    bool has_offset;
    int offset_s; /* east of UTC */
};

/* ---- Reading the parts ---- */

static bool take_number(const char **p, int min_digits, int max_digits, int *out)
{
    int digits = 0;
    for (*out = 0; digits < max_digits && isdigit((unsigned char)**p); digits++)
        *out = *out * 10 + (*(*p)++ - '0');
    return digits >= min_digits;
}

static bool take_one_of(const char **p, const char *signs)
{
    bool found = **p != '\0' && strchr(signs, **p);
    *p += found;
    return found;
}

static bool take_fraction(const char **p, int *ms)
{
    const char *first = *p;
    if (!take_number(p, 1, 3, ms))
        return false;
    for (long digits = *p - first; digits < 3; digits++)
        *ms *= 10;
    *p += strspn(*p, "0123456789");
    return true;
}

static bool take_time_of_day(const char **p, struct civil *c)
{
    if (!take_number(p, 1, 2, &c->hour) || !take_one_of(p, ":") || !take_number(p, 1, 2, &c->minute))
        return false;
    if (!take_one_of(p, ":"))
        return true;
    if (!take_number(p, 1, 2, &c->second))
        return false;
    if (take_one_of(p, ":")) /* RocketMQ's count of ms, in which :5 is 5 ms */
        return take_number(p, 1, 3, &c->ms);
    return !take_one_of(p, ".,") || take_fraction(p, &c->ms);
}

static bool read_zone(const char *p, struct civil *c)
{
    p += strspn(p, " ");
    c->has_offset = *p != '\0';
    if (*p == '\0' || strcasecmp(p, "Z") == 0 || strcasecmp(p, "UTC") == 0 || strcasecmp(p, "GMT") == 0)
        return true;
    int sign = *p == '-' ? -1 : 1, hours, minutes = 0;
    if (!take_one_of(&p, "+-") || !take_number(&p, 2, 2, &hours))
        return false;
    if ((take_one_of(&p, ":") || *p != '\0') && !take_number(&p, 2, 2, &minutes))
        return false;
    c->offset_s = sign * (hours * HOUR_S + minutes * 60);
    return *p == '\0' && hours <= 18 && minutes < 60;
}

/* The year comes first: 01/02/2026 would be two different days. */
static bool read_separated(const char *p, struct civil *c)
{
    if (!take_number(&p, 4, 4, &c->year) || !take_one_of(&p, "-/") || !take_number(&p, 1, 2, &c->month) ||
        !take_one_of(&p, "-/") || !take_number(&p, 1, 2, &c->day))
        return false;
    return *p == '\0' || (take_one_of(&p, "Tt #") && take_time_of_day(&p, c) && read_zone(p, c));
}

/* yyyyMMdd, and as much of HHmmssSSS as there is. ISO 8601 has a T between them, and may name the zone. */
static bool read_compact(const char *p, struct civil *c)
{
    if (!take_number(&p, 4, 4, &c->year) || !take_number(&p, 2, 2, &c->month) ||
        !take_number(&p, 2, 2, &c->day))
        return false;
    take_one_of(&p, "Tt");
    int *const parts[] = {&c->hour, &c->minute, &c->second, &c->ms};
    for (size_t i = 0; i < 4 && isdigit((unsigned char)*p); i++)
        if (!take_number(&p, i < 3 ? 2 : 3, i < 3 ? 2 : 3, parts[i]))
            return false;
    return read_zone(p, c);
}

/* ---- From the calendar to ms ---- */

/* As if it were UTC. timegm carries over: 2026-25-12 would be a day in 2028, and a reset to it would skip the
 * backlog. */
static bool seconds_of(const struct civil *c, time_t *out)
{
    struct tm tm = {.tm_year = c->year - 1900,
                    .tm_mon = c->month - 1,
                    .tm_mday = c->day,
                    .tm_hour = c->hour,
                    .tm_min = c->minute,
                    .tm_sec = c->second};
    *out = timegm(&tm);
    return tm.tm_mon == c->month - 1 && tm.tm_mday == c->day && tm.tm_hour == c->hour &&
           tm.tm_min == c->minute && tm.tm_sec == c->second;
}

static int local_offset_s(time_t when)
{
    struct tm tm;
    return localtime_r(&when, &tm) ? (int)tm.tm_gmtoff : 0;
}

/* The C library silently takes UTC for a zone that it has no file for. A rule such as CST-8 needs none. */
static int check_local_zone(struct err *err)
{
    const char *zone = getenv("TZ"), *dir = getenv("TZDIR");
    zone = zone ? zone + (*zone == ':') : "";
    bool is_rule = strcspn(zone, "0123456789") < strcspn(zone, "/");
    if (*zone == '\0' || is_rule || strcmp(zone, "UTC") == 0 || strcmp(zone, "Etc/UTC") == 0 ||
        strcmp(zone, "GMT") == 0)
        return 0;
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", *zone == '/' ? "" : dir ? dir : "/usr/share/zoneinfo", zone);
    if (access(path, R_OK) == 0)
        return 0;
    return err_set(err, ERR_INVALID,
                   "this machine has no time zone TZ=%s: install tzdata, or add an offset such as +08:00",
                   zone);
}

/* Where clocks are changed that day, the offsets of the day before and of the day after may both fit, or neither. */
static int find_local_offset(time_t as_utc, int *offset_s, struct err *err)
{
    if (check_local_zone(err) != 0)
        return ERR_INVALID;
    int before = local_offset_s(as_utc - DAY_S), after = local_offset_s(as_utc + DAY_S);
    bool before_fits = local_offset_s(as_utc - before) == before,
         after_fits = local_offset_s(as_utc - after) == after;
    if (!before_fits && !after_fits)
        return err_set(err, ERR_INVALID, "local time skips it when the clocks go forward");
    if (before_fits && after_fits && before != after)
        return err_set(err, ERR_INVALID,
                       "local time has it twice when the clocks go back: add an offset such as +01:00");
    *offset_s = before_fits ? before : after;
    return 0;
}

static void describe(struct moment *m, int offset_s, bool is_local)
{
    time_t shifted = (time_t)(m->ms / 1000 + offset_s);
    struct tm tm;
    char civil[32] = "";
    if (gmtime_r(&shifted, &tm))
        strftime(civil, sizeof civil, "%Y-%m-%dT%H:%M:%S", &tm);
    const char *zone = getenv("TZ");
    snprintf(m->understood, sizeof m->understood, "%s.%03d%c%02d:%02d%s%.60s%s", civil, (int)(m->ms % 1000),
             offset_s < 0 ? '-' : '+', abs(offset_s) / HOUR_S, abs(offset_s) % HOUR_S / 60,
             !is_local ? ""
             : zone    ? " (local time, TZ="
                       : " (local time",
             is_local && zone ? zone : "", is_local ? ")" : "");
}

static int from_civil(struct civil c, struct moment *out, struct err *err)
{
    time_t as_utc;
    if (!seconds_of(&c, &as_utc))
        return err_set(err, ERR_INVALID, "the calendar has no such day or time");
    if (!c.has_offset && find_local_offset(as_utc, &c.offset_s, err) != 0)
        return ERR_INVALID;
    out->ms = ((int64_t)as_utc - c.offset_s) * 1000 + c.ms;
    if (out->ms < 0)
        return err_set(err, ERR_INVALID, "it is before 1970");
    describe(out, c.offset_s, !c.has_offset);
    return 0;
}

/* ---- Numbers ---- */

static int from_seconds(int64_t seconds, struct moment *out, struct err *err)
{
    if (__builtin_mul_overflow(seconds, 1000, &out->ms))
        return err_set(err, ERR_INVALID, FORMS);
    describe(out, 0, false);
    return 0;
}

/* The number of digits tells what is meant. Very large numbers of ms stay, since scripts write them for "no end". */
static int from_number(const char *text, int64_t number, struct moment *out, struct err *err)
{
    size_t digits = strlen(text);
    struct civil c = {0};
    time_t unused;
    bool has_year = read_compact(text, &c) && c.year >= 1970 && c.year <= 2200;
    if (has_year && (digits == 8 || digits == 12 || digits == 14 || digits == 17))
        return from_civil(c, out, err);
    if (digits == 10 && has_year && c.year >= 2000 && seconds_of(&c, &unused))
        return err_set(err, ERR_INVALID, "it may be yyyyMMddHH or seconds: write %s0000 or @%s", text, text);
    if (digits == 10)
        return from_seconds(number, out, err);
    if ((digits == 16 || digits == 19) && text[0] == '1' && text[1] >= '5')
        return err_set(err, ERR_INVALID, "it looks like micro- or nanoseconds; " FORMS);
    if (number > EARLIEST_MAX_MS && digits < 12)
        return err_set(err, ERR_INVALID, "as seconds or ms since 1970 it is decades ago; " FORMS);
    out->ms = number;
    return 0;
}

/* Reads "now", "10m", "-10m" or "10m ago". */
static bool read_age(const char *text, int64_t *age_ms)
{
    const struct str suffix = STR(" ago");
    struct str age = str_of(text + (*text == '-'));
    if (age.len > suffix.len && str_is(suffix, age.p + age.len - suffix.len))
        age.len -= suffix.len;
    *age_ms = 0;
    return strcmp(text, "now") == 0 || spelling_duration(age, "ms", age_ms);
}

static int from_age(int64_t age_ms, struct moment *out, struct err *err)
{
    out->ms = (int64_t)clock_wall_ms() - age_ms;
    if (out->ms < 0)
        return err_set(err, ERR_INVALID, "it is before 1970");
    describe(out, local_offset_s((time_t)(out->ms / 1000)), false);
    return 0;
}

int moment_read(const char *text, struct moment *out, struct err *err)
{
    *out = (struct moment){0};
    tzset();
    if (strcmp(text, "beginning") == 0 || strcmp(text, "end") == 0) {
        out->ms = *text == 'b' ? 0 : INT64_MAX;
        return 0;
    }
    int64_t number;
    if (*text == '@' && str_to_i64(str_of(text + 1), &number) && number >= 0)
        return from_seconds(number, out, err);
    if (isdigit((unsigned char)*text) && str_to_i64(str_of(text), &number))
        return from_number(text, number, out, err);
    if (read_age(text, &number))
        return from_age(number, out, err);
    struct civil separated = {0}, compact = {0};
    if (read_separated(text, &separated))
        return from_civil(separated, out, err);
    if (strpbrk(text, "Tt") && read_compact(text, &compact))
        return from_civil(compact, out, err);
    return err_set(err, ERR_INVALID, FORMS);
}
