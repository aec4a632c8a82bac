/*
 * remoting_note.c - see remoting_note.h.
 *
 * A note is a `struct note`, its fields, and then the texts that are not in the frame because JSON escapes had to be
 * resolved. Places are counted as if the note stood right behind the frame.
 */
#include "common/protocol/remoting_note.h"

#include <string.h>

#define ABSENT UINT32_MAX

struct place {
    uint32_t at, len;
};

struct note {
    int32_t form, code, version, opaque, flag, language;
    uint32_t field_count;
    struct place remark, body;
    struct {
        struct place key, value;
    } fields[];
};

struct writer {
    const uint8_t *frame;
    uint8_t *note;
    size_t frame_len, used, cap; /* used > cap: it does not fit */
};

static struct place place_of(struct writer *w, struct str text)
{
    if (!text.p)
        return (struct place){ABSENT, 0};
    size_t at = (uintptr_t)text.p - (uintptr_t)w->frame;
    if (at > w->frame_len) {
        at = w->frame_len + w->used;
        if (w->used + text.len <= w->cap)
            memcpy(w->note + w->used, text.p, text.len);
        w->used += text.len;
    }
    return (struct place){(uint32_t)at, (uint32_t)text.len};
}

static void write_note(struct writer *w, const struct remoting_cmd *cmd)
{
    struct note *note = (void *)w->note;
    w->used = sizeof *note + cmd->field_count * sizeof *note->fields;
    if (w->used > w->cap)
        return;
    *note = (struct note){.form = (int32_t)cmd->form,
                          .code = cmd->code,
                          .version = cmd->version,
                          .opaque = cmd->opaque,
                          .flag = cmd->flag,
                          .language = cmd->language,
                          .field_count = cmd->field_count};
    note->remark = place_of(w, cmd->remark);
    note->body = place_of(w, cmd->body);
    for (uint32_t i = 0; i < cmd->field_count; i++) {
        note->fields[i].key = place_of(w, cmd->fields[i].key);
        note->fields[i].value = place_of(w, cmd->fields[i].value);
    }
}

size_t remoting_note_write(const uint8_t *frame, size_t len, void *note, size_t cap)
{
    struct remoting_cmd cmd = {0};
    struct writer w = {.frame = frame, .note = note, .frame_len = len, .cap = cap};
    struct err err;
    if (remoting_decode(frame, len, &cmd, &err) == 0)
        write_note(&w, &cmd);
    remoting_release(&cmd);
    return w.used <= cap ? w.used : 0;
}

static struct str text_at(const uint8_t *frame, size_t len, const struct note *note, struct place place)
{
    if (place.at == ABSENT)
        return (struct str){NULL, 0};
    const char *p = place.at <= len ? (const char *)frame + place.at : (const char *)note + (place.at - len);
    return (struct str){p, place.len};
}

void remoting_note_read(const uint8_t *frame, size_t len, const void *bytes, struct remoting_cmd *cmd)
{
    const struct note *note = bytes;
    cmd->form = (enum remoting_form)note->form;
    cmd->code = note->code;
    cmd->version = note->version;
    cmd->opaque = note->opaque;
    cmd->flag = note->flag;
    cmd->language = note->language;
    cmd->remark = text_at(frame, len, note, note->remark);
    cmd->body = text_at(frame, len, note, note->body);
    cmd->field_count = note->field_count;
    for (uint32_t i = 0; i < note->field_count; i++) {
        cmd->fields[i].key = text_at(frame, len, note, note->fields[i].key);
        cmd->fields[i].value = text_at(frame, len, note, note->fields[i].value);
    }
}
