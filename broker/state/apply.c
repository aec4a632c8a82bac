/*
 * apply.c - takes each log entry to the table whose command it is, and sends to messages.c.
 *
 * Replicas stay equal because the outcome depends on nothing but the state and the entry: not on a clock, not on
 * chance, not on the order of a hash table. An entry whose body cannot be read, or that asks for something impossible,
 * is refused with one of RocketMQ's codes, on every replica alike. A kind that this program does not know ends it
 * (levels.h).
 */
#include <inttypes.h>

#include "broker/state/base/compact.h"
#include "broker/state/internal.h"
#include "broker/state/messages.h"
#include "broker/state/old_commits.h"
#include "common/base/log.h"

/* Tell the command from the messages that follow it. */
static bool find_messages(struct entry *e)
{
    uint32_t len = e->len >= CARRYING_HEAD ? get_le32(e->body) : UINT32_MAX;
    if (e->len < CARRYING_HEAD || len > e->len - CARRYING_HEAD)
        return false;
    e->body += CARRYING_HEAD;
    e->messages = (struct str){(const char *)e->body + len, e->len - CARRYING_HEAD - len};
    e->messages_pos = e->body_pos + CARRYING_HEAD + len;
    e->len = len;
    return true;
}

static void apply_command(struct state *s, struct entry *e, const struct command *c)
{
    bool whole = !c->carries || find_messages(e);
    ProtobufCMessage *msg = whole ? protobuf_c_message_unpack(c->body, NULL, e->len, e->body) : NULL;
    if (!msg)
        msg = old_commits_unpack(s, e);
    if (!msg) {
        refuse(s, RC_SYSTEM_ERROR, "entry %" PRIu64 " holds no well-formed %s", e->index,
               c->body->short_name);
        return;
    }
    if (!command_known(msg))
        fatal("this program is too old for its log: entry %" PRIu64
              " is a %s with a field that it does not know; " LEVEL_WAY_OUT,
              e->index, c->body->short_name);
    clock_advance(s, msg);
    c->apply(s, e, msg);
    catalogue_publish_changes(s, e);
    if (s->result.code != 0 && log_get_level() <= LOG_LEVEL_DEBUG) {
        char text[512];
        command_text(msg, text, sizeof text);
        LOG_DEBUG("command refused", "index=%" PRIu64 " kind=%s %s code=%d remark=\"%s\"", e->index,
                  c->body->short_name, text, s->result.code, s->remark);
    }
    protobuf_c_message_free_unpacked(msg, NULL);
}

static void apply_entry(struct state *s, struct entry *e)
{
    if (migration_is_uncommitted(&s->migration) &&
        command_is_send(e->kind)) { /* It was proposed just behind `begin`. */
        refuse(s, RC_SERVICE_NOT_AVAILABLE, "this broker group is on standby: a migration has begun");
        return;
    }
    if (command_has_only_messages(e->kind)) { /* nearly all: they need no search for their table */
        messages_apply(s, e);
        return;
    }
    const struct command *c = tables_command(e->kind);
    if (!c)
        fatal("this program is too old for its log: entry %" PRIu64
              " is of kind %u, which it does not know; " LEVEL_WAY_OUT,
              e->index, e->kind);
    else if (c->level > s->level)
        refuse(s, RC_NOT_SUPPORTED, "%s is allowed from level %u on, and this group is at level %u",
               c->body->short_name, c->level, s->level);
    else
        apply_command(s, e, c);
}

uint64_t state_entry_time(uint32_t kind, const uint8_t *body, uint32_t len)
{
    struct message m;
    if (command_has_only_messages(kind))
        return compact_decode_either(body, len, &m) == 0 ? m.store_ms : 0;
    struct entry e = {.body = body, .len = len};
    const struct command *c = tables_command(kind);
    bool whole = c && (!c->carries || find_messages(&e));
    ProtobufCMessage *msg = whole ? protobuf_c_message_unpack(c->body, NULL, e.len, e.body) : NULL;
    const uint64_t *time = msg ? command_time(msg) : NULL;
    uint64_t time_ms = time ? *time : 0;
    protobuf_c_message_free_unpacked(msg, NULL);
    return time_ms;
}

const struct state_result *state_apply(struct state *s, struct dl_place place, uint32_t kind,
                                       const uint8_t *body, uint32_t len)
{
    ENSURE(place.index == s->place.index + 1);
    struct entry e = {.index = place.index,
                      .term = place.term,
                      .kind = kind,
                      .len = len,
                      .body = body,
                      .body_pos = place.end - len,
                      .messages = {(const char *)body, len},
                      .messages_pos = place.end - len};
    s->result = (struct state_result){.remark = ""};
    if (place.term != s->place.term) {
        history_change_on_term(s, place.term);
        catalogue_on_term(s, place.term);
    }
    if (kind != DL_KIND_NOOP && kind != DL_KIND_MEMBERSHIP)
        apply_entry(s, &e);
    s->place = place;
    return &s->result;
}
