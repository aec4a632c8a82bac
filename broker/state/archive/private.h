/* private.h - what the files of this folder share, also with carry/, and what the queue index asks of them. */
#ifndef BROKER_STATE_ARCHIVE_PRIVATE_H
#define BROKER_STATE_ARCHIVE_PRIVATE_H

#include "broker/state/internal.h"

#define ARCHIVE_OBJECTS_LETTER 'O'
#define ARCHIVED_TOPICS_LETTER 'C'
#define CARRIED_TOPICS_LETTER  'Y'

/* ---- carried.c ---- */

/* Notes whether an archive has later messages of the topic. It does nothing unless the topic is carried. */
void carried_topic_set_continued(struct state *s, struct topic_rec *t, bool is_continued);
/* These two write and remove the checkpoint's record of what only carried topics have. */
void carried_topic_put(struct state *s, const struct topic_rec *t);
void carried_topic_forget(struct state *s, const struct topic_rec *t);

/* ---- objects.c ---- */

struct archive_series *series_find(const struct state *s, uint64_t id);
/* Returns true if an object of the series begins at `from`, and one ends at `to`. `series` may be NULL. */
bool series_has_range(const struct archive_series *series, dl_pos_t from, dl_pos_t to);
/* Replaces the objects of the series that lie between two positions. `object` may be NULL. */
void series_replace(struct state *s, uint64_t id, dl_pos_t from, dl_pos_t to,
                    const struct archive_object *object);
/* Puts the series' own fields into the checkpoint. */
void series_put(struct state *s, const struct archive_series *series);
/* Notes that its objects between two positions may have messages of a deleted topic. */
void series_mark_for_purge(struct state *s, uint64_t id, dl_pos_t from, dl_pos_t to);

/* ---- topics.c ---- */

/* The topic has been archived in this series from this position on. */
void archived_topic_append(struct state *s, struct topic_rec *t, struct archive_span span, uint64_t bytes);
/* Its messages before the position have expired. */
void archived_topic_expire(struct state *s, struct topic_rec *t, dl_pos_t before);
/* Raises the first offsets of some of its queues. `mins` has pairs of an archive_queue and an offset. */
void archived_topic_raise_mins(struct state *s, struct topic_rec *t, const uint64_t *mins, size_t pairs);
/* Puts it into the checkpoint, without its first offsets. */
void archived_topic_put(struct state *s, const struct topic_rec *t);
void archived_topic_forget(struct state *s, struct topic_rec *t);

#endif
