/*
 * pressure.h - weighs what is owed against the disk: whether carrying pays, whose sends are refused, and when that
 * will be.
 *
 * The capacity is the size that the log can reach before the disk refuses all sends. The disk is short when 15/16 of
 * it are used, and full when, besides, 3/4 of it are owed. Sends are then refused to the largest topics, which
 * together hold 3/4 of the owed bytes. The other topics go on in the last sixteenth. A full disk stays full
 * while it gains only a few segments of room, or carrying would switch the refusal off and on. Leader; loop thread.
 */
#ifndef BROKER_RETENTION_PRESSURE_H
#define BROKER_RETENTION_PRESSURE_H

#include "broker/storage/retention/owed.h"

struct disk_space_watch;

/* Zeroed memory has no pressure. */
struct pressure {
    uint64_t owed_bytes;
    uint64_t limit_bytes; /* It is 0 with an archive, whose log holds nothing for readers. */
    bool is_full;
    uint64_t refused_bytes; /* While the disk is full, a topic that holds this much is refused. */
    bool rests; /* Most of the log is owed, and the disk has room. So carrying would only wear it. */
    /* Once the log has grown to here, the disk may be full before the next measurement. */
    dl_pos_t measure_at;
    struct growth_sample {
        uint64_t clock_ms, bytes;
    } older, newer;
    uint64_t full_ms; /* the wall-clock time at which the limit is reached at the present growth, or 0 */
};

/* Returns true if sends would be refused for these messages. */
bool pressure_would_be_full(const struct pressure *p, const struct front *f,
                            const struct disk_space_watch *disk_space, const struct owed *owed);
void pressure_measure(struct pressure *p, const struct front *f, const struct disk_space_watch *disk_space,
                      const struct owed *owed);
/* Returns true, and the topic's largest holder, if its sends are to be refused. `owed` is what was measured. */
bool pressure_refuses(const struct pressure *p, const struct owed *owed, const struct topic *t,
                      struct holder *largest);

#endif
