/* life_json.c - the life of a message as JSON: in our own form, and as OpenTelemetry spans. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "admin/messages/life.h"
#include "common/base/crc.h"
#include "common/json/json_put.h"

/* OTLP's SpanKind and StatusCode. */
enum { SPAN_INTERNAL = 1, SPAN_PRODUCER = 4, SPAN_CONSUMER = 5 };
#define STATUS_ERROR   2
#define TRACE_ID_CHARS 32u
#define ROOT_SPAN_ID   "0000000000000001"

static void begin_object(struct jw *w, const char *key)
{
    jw_put_object(w, key);
}

/* ---- our own form ---- */

static void write_event(const struct life_event *e, struct jw *w)
{
    jw_object(w);
    jw_put_i64(w, "time", e->time_ms);
    jw_put_cstr(w, "event", e->what);
    jw_put_cstr(w, "group", e->group);
    jw_put_cstr(w, "who", e->who);
    for (const struct life_detail *d = e->details; d < e->details + e->detail_count; d++) {
        if (d->text)
            jw_put_cstr(w, d->key, d->text);
        else
            jw_put_i64(w, d->key, d->number);
    }
    jw_end_object(w);
}

void life_write_json(const struct life *l, struct jw *w)
{
    jw_object(w);
    jw_put_cstr(w, "msgId", l->id);
    jw_put_cstr(w, "topic", l->topic);
    jw_put_array(w, "events");
    for (uint32_t i = 0; i < l->event_count; i++)
        write_event(&l->events[i], w);
    jw_end_array(w);
    jw_put_array(w, "groups");
    for (uint32_t i = 0; i < l->group_count; i++) {
        jw_object(w);
        jw_put_cstr(w, "group", l->groups[i].name);
        jw_put_cstr(w, "state", l->groups[i].state);
        jw_put_i64(w, "attempts", l->groups[i].attempts);
        jw_put_i64(w, "ahead", l->groups[i].ahead);
        if (l->groups[i].until_ms > 0) {
            jw_put_i64(w, "since", l->groups[i].since_ms);
            jw_put_i64(w, "until", l->groups[i].until_ms);
        }
        jw_put_cstr(w, "reason", l->groups[i].reason);
        jw_put_cstr(w, "why", l->groups[i].why);
        jw_end_object(w);
    }
    jw_end_array(w);
    if (l->other_count > 0) {
        jw_put_array(w, "others");
        for (uint32_t i = 0; i < l->other_count; i++)
            jw_cstr(w, l->others[i]);
        jw_end_array(w);
    }
    jw_put_array(w, "unknown");
    for (uint32_t i = 0; i < l->gap_count; i++)
        jw_cstr(w, l->gaps[i].text);
    jw_end_array(w);
    jw_put_array(w, "unknownCodes");
    for (uint32_t i = 0; i < l->gap_count; i++)
        jw_cstr(w, l->gaps[i].code);
    jw_end_array(w);
    jw_end_object(w);
}

/* ---- OTLP/JSON: ids are hexadecimal, and numbers of 64 bits are strings ---- */

static void put_attribute(struct jw *w, const char *prefix, struct life_detail d)
{
    char key[256], digits[I64_TEXT_MAX + 1];
    if (d.text && !*d.text)
        return;
    snprintf(key, sizeof key, "%s%s", prefix, d.key);
    snprintf(digits, sizeof digits, "%" PRId64, d.number);
    jw_object(w);
    jw_put_cstr(w, "key", key);
    begin_object(w, "value");
    jw_put_cstr(w, d.text ? "stringValue" : "intValue", d.text ? d.text : digits);
    jw_end_object(w);
    jw_end_object(w);
}

static void put_string(struct jw *w, const char *prefix, const char *key, const char *text)
{
    put_attribute(w, prefix, (struct life_detail){key, text, 0});
}

static void put_time(struct jw *w, const char *key, int64_t ms)
{
    char digits[I64_TEXT_MAX + 1];
    snprintf(digits, sizeof digits, "%" PRIu64, ms > 0 ? (uint64_t)ms * 1000000 : 0);
    jw_put_cstr(w, key, digits);
}

/* The usual message id has the form of a trace id, and people can search for it. Of another one, four checksums. */
static void put_trace_id(struct jw *w, const char *id)
{
    char text[TRACE_ID_CHARS + 1] = "";
    size_t len = strlen(id);
    bool fits = len == TRACE_ID_CHARS && strspn(id, "0123456789ABCDEFabcdef") == len;
    for (size_t i = 0; fits && i < len; i++)
        text[i] = (char)tolower(id[i]);
    for (size_t i = 0; !fits && i < 4; i++)
        snprintf(text + 8 * i, 9, "%08" PRIx32, crc32c(1, id, len * (i + 1) / 4));
    jw_put_cstr(w, "traceId", text);
}

/* From the time of the event, so that later events do not change it. */
static void put_span_id(struct jw *w, const struct life_event *e, uint32_t in_same_ms)
{
    char text[17];
    snprintf(text, sizeof text, "%012" PRIx64 "%04" PRIx32, (uint64_t)e->time_ms & 0xffffffffffff,
             (in_same_ms + 2) & 0xffff);
    jw_put_cstr(w, "spanId", text);
}

static int64_t end_ms(const struct life_event *e)
{
    return e->time_ms + (e->took_ms > 0 ? e->took_ms : 0);
}

/* Leaves the span's attributes open. */
static void put_span(const struct life *l, const struct life_event *e, struct jw *w)
{
    put_trace_id(w, l->id);
    jw_put_cstr(w, "name", e->what);
    jw_put_i64(w, "kind",
               strcmp(e->what, "sent") == 0      ? SPAN_PRODUCER
               : strcmp(e->what, "handled") == 0 ? SPAN_CONSUMER
                                                 : SPAN_INTERNAL);
    put_time(w, "startTimeUnixNano", e->time_ms);
    put_time(w, "endTimeUnixNano", end_ms(e));
    begin_object(w, "status");
    if (e->failed)
        jw_put_i64(w, "code", STATUS_ERROR);
    jw_end_object(w);
    jw_put_array(w, "attributes");
    put_string(w, "messaging.", "system", "rocketmq");
    put_string(w, "messaging.", "destination.name", l->topic);
    put_string(w, "messaging.", "message.id", l->id);
}

static void write_root_span(const struct life *l, struct jw *w)
{
    struct life_event whole = {.what = "message", .time_ms = l->event_count > 0 ? l->events[0].time_ms : 0};
    for (uint32_t i = 0; i < l->event_count; i++)
        if (end_ms(&l->events[i]) > end_ms(&whole))
            whole.took_ms = end_ms(&l->events[i]) - whole.time_ms;
    jw_object(w);
    jw_put_cstr(w, "spanId", ROOT_SPAN_ID);
    put_span(l, &whole, w);
    for (uint32_t i = 0; i < l->group_count; i++)
        put_string(w, "ledgermq.state.", l->groups[i].name, l->groups[i].state);
    jw_end_array(w);
    jw_end_object(w);
}

static void write_event_spans(const struct life *l, struct jw *w)
{
    for (uint32_t i = 0, in_same_ms = 0; i < l->event_count; i++) {
        const struct life_event *e = &l->events[i];
        in_same_ms = i > 0 && e[-1].time_ms == e->time_ms ? in_same_ms + 1 : 0;
        jw_object(w);
        put_span_id(w, e, in_same_ms);
        jw_put_cstr(w, "parentSpanId", ROOT_SPAN_ID);
        put_span(l, e, w);
        put_string(w, "ledgermq.", "group", e->group);
        put_string(w, "ledgermq.", "who", e->who);
        for (uint32_t d = 0; d < e->detail_count; d++)
            put_attribute(w, "ledgermq.", e->details[d]);
        jw_end_array(w);
        jw_end_object(w);
    }
}

void life_write_otlp(const struct life *l, struct jw *w)
{
    jw_object(w);
    jw_put_array(w, "resourceSpans");
    jw_object(w);
    begin_object(w, "resource");
    jw_put_array(w, "attributes");
    put_string(w, "service.", "name", "ledgermq");
    jw_end_array(w);
    jw_end_object(w);
    jw_put_array(w, "scopeSpans");
    jw_object(w);
    jw_put_array(w, "spans");
    write_root_span(l, w);
    write_event_spans(l, w);
    for (int depth = 0; depth < 3; depth++) { /* spans, scopeSpans, resourceSpans */
        jw_end_array(w);
        jw_end_object(w);
    }
}
