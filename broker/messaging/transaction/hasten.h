/*
 * hasten.h - a producer group is back after a long time: its undecided transactions are asked for at once.
 *
 * While nobody of a group is connected, its transactions are looked at less and less often (transactions.h), in the end
 * every 10 minutes. So all that are due later than in some seconds are made due now. That is no question, and not
 * counted. The leader does it, also when it has just been elected. Loop thread.
 */
#ifndef BROKER_FRONT_HASTEN_H
#define BROKER_FRONT_HASTEN_H

struct front;
struct hasten;
struct elsewhere;

struct hasten *hasten_new(struct front *f, struct elsewhere *elsewhere);
/* After pieces_release; node and proposals have called back for the last time. */
void hasten_free(struct hasten *h);
/* A group has come that has undecided transactions, or this replica leads now. */
void hasten_start(struct hasten *h);

#endif
