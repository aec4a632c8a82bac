/* census.h - a scan of all topics, in pieces, for the objects that each still needs. Loop thread. */
#ifndef BROKER_ARCHIVE_CENSUS_H
#define BROKER_ARCHIVE_CENSUS_H

#include "broker/storage/archive/rewrite.h"
#include "broker/storage/retention/expiry.h"

/* It covers only objects up to `end`, because later ones may be published during the scan. */
struct census {
    dl_pos_t end;
    struct expiry expiry;
    uint32_t next_uid;
    struct rows topics;     /* of struct live_topic */
    struct rows needs;      /* of struct series_need */
    struct rows boundaries; /* the positions at which a topic has changed its series; sorted at the end */
    uint64_t shortest_retention_ms, shortest_compacted_ms; /* of all topics, and of the compacted ones */
    struct largest_topics largest;
    const struct rows *damaged; /* of struct damaged_object */
};

/* Some topic needs the series from this position on. */
struct series_need {
    uint64_t series, from;
};

/* Expiry and compaction skip this object. */
struct damaged_object {
    uint64_t series, from, retry_ms;
};

void census_begin(struct census *c, struct expiry expiry, const struct rows *damaged);
/* Looks at some topics. Returns false when it has seen all. */
bool census_step(struct census *c);
void census_release(struct census *c);

bool census_is_damaged(const struct census *c, const struct archive_object *o);
/* Returns the position before which no topic needs the series. */
dl_pos_t census_needed_from(const struct census *c, uint64_t series);
/* Returns true if a topic has changed its series between two neighbours, which then must stay apart. */
bool census_separates(const struct census *c, const struct archive_object *a, const struct archive_object *b);

#endif
