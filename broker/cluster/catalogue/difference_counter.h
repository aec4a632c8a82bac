/* difference_counter.h - counts the differences between groups in the background, for monitoring. Loop thread. */
#ifndef BROKER_CLUSTER_DIFFERENCE_COUNTER_H
#define BROKER_CLUSTER_DIFFERENCE_COUNTER_H

#include "broker/pipeline/context/context.h"

#define DIFFERENCE_NAMED_MAX   20u /* Limits the series that name a difference. */
#define DIFFERENCE_NAME_SIZE   300u
#define DIFFERENCE_LABELS_SIZE (4 * DIFFERENCE_NAME_SIZE + 32)

struct difference_counts {
    char named[DIFFERENCE_NAMED_MAX][DIFFERENCE_LABELS_SIZE]; /* as the labels of a series */
    uint32_t named_count;
    uint64_t accounts, others, disabled;
};

struct difference_counter *difference_counter_new(const struct front *f);
void difference_counter_free(struct difference_counter *counter);
/* Lends the result of the last complete comparison, and starts the next if the catalogue has changed. */
const struct difference_counts *difference_counter_read(struct difference_counter *counter);
/* Returns false if the name is unfit for a label. */
bool difference_counter_escape(struct str name, char label[2 * DIFFERENCE_NAME_SIZE]);

#endif
