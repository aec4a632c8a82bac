/*
 * filter.h - which messages of a queue a consumer wants: by their tags, or by an SQL condition (sql.h).
 *
 * A message is looked at twice. Its index row has a hash of its tag; that is compared first, and costs no read of the
 * log. But tags may share a hash: "Aa" and "BB" do. So of what passes, the message itself is compared as well. Java
 * clients would sort such messages out themselves, older Go clients hand them to the application.
 *
 * Pure functions. All owners of a filter are on one thread.
 */
#ifndef BROKER_FRONT_FILTER_H
#define BROKER_FRONT_FILTER_H

#include "broker/state/state.h"
#include "common/sql/sql.h"

struct filter; /* NULL wherever one is taken or given: every message passes */

/* `tags` as consumers subscribe to them: "A || B"; "*" or nothing for all. */
struct filter *filter_of_tags(struct str tags);
/* Cut the first tag off a text that is not empty: "A || B || C" leaves "B || C". The tag may be empty. */
struct str filter_next_tag(struct str *tags);
struct filter *filter_of_sql(struct sql *sql); /* handed over */
/* Returns a new filter with the tags of all these, or NULL unless each of them goes by tags. */
struct filter *filter_union(struct filter *const *filters, uint32_t count);
/* One more owner, who calls filter_free, too. Not NULL. */
struct filter *filter_share(struct filter *f);
void filter_free(struct filter *f);
size_t filter_size(const struct filter *f); /* its memory in bytes */

/* Returns true if both have the same text of tags, or the same compiled condition. */
bool filter_equals(const struct filter *a, const struct filter *b);
/* Of a filter that goes by tags: how many it has, and the hash of one of them. */
uint32_t filter_tag_count(const struct filter *f);
int32_t filter_tag_hash(const struct filter *f, uint32_t index);
/* May the message of this row pass? */
bool filter_row(const struct filter *f, const struct index_row *row);
/* The condition by which messages have to be judged, lent. NULL: the filter goes by tags. */
const struct sql *filter_sql(const struct filter *f);
/* By tags: does this message, whose row may pass, pass? */
bool filter_message(const struct filter *f, const struct message *m);

#endif
