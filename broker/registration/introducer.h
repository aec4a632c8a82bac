/*
 * introducer.h - a topic that comes to this broker group brings its consumer groups along.
 *
 * Example: group g reads topic T at broker-a, and is stopped. T gets queues at broker-b, too. A day later g starts,
 * has no offset there, and begins at the end: it has lost a day. So the leader looks at each topic that is new here:
 *
 *   nameserver: who else has it? (105) --> each of those: who has offsets on it? (300) --> commit offset 0 for them
 *
 * "New" means that no message is older than YOUNG_MS. Any group is told to begin at 0 then, so doing this twice, or for
 * a group too many, changes nothing that a consumer gets. That is why nothing is recorded: each leader goes through all
 * topics, one at a time, and later again through those about which somebody did not answer. A broker group that has
 * the topic but is down, as the nameserver says (ABSENT_BROKERS), counts as one that did not answer. While no
 * nameserver answers, this broker asks itself in its place (broker/routing). Loop thread.
 */
#ifndef BROKER_INTRODUCER_H
#define BROKER_INTRODUCER_H

#include "broker/registration/register.h"
#include "broker/routing/routing.h"

struct introducer;

struct introducer *introducer_new(const struct front *f, const struct registrar *registrar,
                                  const struct routing *routing);
/* Before the registrar goes. NULL is allowed. */
void introducer_free(struct introducer *in);
/* Role, topics or the known brokers have changed. */
void introducer_poke(struct introducer *in);

#endif
