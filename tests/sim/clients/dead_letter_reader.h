/*
 * dead_letter_reader.h - an operator who reads a workload's dead letters only when all is well. Until then they lie
 * unread while the log turns over. The rule (tests/sim/README.md):
 *
 *   B47 Every dead letter can be read at the end, however old it is.
 */
#ifndef TESTS_SIM_DEAD_LETTER_READER_H
#define TESTS_SIM_DEAD_LETTER_READER_H

#include "tests/sim/checks/topic_history.h"

/* Starts the reader, which lasts as long as the world. */
void dead_letter_reader_start(struct world *w, struct topic_history *topic);

#endif
