/* resizer.h - the leader takes topics whose queues change from phase to phase (broker/state/tables/resizes.h). Loop
 * thread. */
#ifndef BROKER_FRONT_RESIZER_H
#define BROKER_FRONT_RESIZER_H

struct front;

/* Every second. A step that was lost is proposed again; one that comes twice changes nothing. */
void resizer_look(const struct front *f);

#endif
