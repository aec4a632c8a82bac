/*
 * filter_recorder.h - proposes the changes of a group's filter history (broker/state/readers/filter_history.h).
 *
 * A filter is proposed before it judges a message, so it precedes in the log every offset that it moves. Loop thread.
 */
#ifndef BROKER_GROUPS_FILTER_RECORDER_H
#define BROKER_GROUPS_FILTER_RECORDER_H

#include "broker/pipeline/context/context.h"
#include "broker/pipeline/filter/filter.h"

#define FILTER_UNUSED_MS 60000u /* A filter's use ends when only others have come for so long. */

/* A pull or pop of a group that keeps offsets is about to use this filter, which may be NULL. Only a leader acts. */
void filter_recorder_note(const struct front *f, struct str group, struct str topic,
                          const struct filter *filter, struct str expression);

#endif
