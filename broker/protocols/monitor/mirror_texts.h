/*
 * mirror_texts.h - what each file in config/ says, written in pieces for mirrors.c. Names and members are RocketMQ's;
 * numbers that are keys have quotes, so that any reader of JSON takes them. Loop thread.
 */
#ifndef BROKER_MIRROR_TEXTS_H
#define BROKER_MIRROR_TEXTS_H

#include "broker/pipeline/context/context.h"
#include "broker/pipeline/responses/offset_table.h"

/* A text that is being written. Zero but for `f` and `w` at its beginning. */
struct mirror_text {
    const struct front *f;
    struct jw w;
    /* private: where it is in its table */
    char last[TOPIC_NAME_MAX + 1];
    struct walk walk;
    struct offset_table offsets;
    struct filtered_topic *filtered;
};

struct mirror_file {
    const char *name;
    uint64_t (*edition)(const struct front *f); /* another number when the text would be another */
    void (*begin)(struct mirror_text *t);
    bool (*next)(struct mirror_text *t); /* one piece. False: that was the last */
};

#define MIRROR_FILES 5u
extern const struct mirror_file mirror_files[MIRROR_FILES];

/* Whole or not. It is zero afterwards. */
void mirror_text_release(struct mirror_text *t);

#endif
