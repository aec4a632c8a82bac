/* reader.h - the state's source of archived messages (broker/state/archive/source.h), on every replica. Loop thread. */
#ifndef BROKER_ARCHIVE_READER_H
#define BROKER_ARCHIVE_READER_H

#include "broker/storage/archive/cache.h"

struct archive_reader;

/* It becomes the state's source. */
struct archive_reader *archive_reader_new(struct archive_context *a);
/* After the stop, and before the front's: whoever has not begun to wait for a fetch gets ERR_CLOSED. */
void archive_reader_stop(struct archive_reader *r);
void archive_reader_free(struct archive_reader *r);
const struct cache_stats *archive_reader_stats(const struct archive_reader *r);

#endif
