/* wishes.h - see wishes.c. */
#ifndef CLIENT_WISHES_H
#define CLIENT_WISHES_H

#include "client/state/consumer.h"

/* `holds` is asked on the client's thread, now and in each wishes_look. False: it did not hold until end_ms. */
bool wishes_wait(struct lmq_client *client, struct wishes *list, bool (*holds)(const void *arg),
                 const void *arg, uint64_t end_ms);
void wishes_look(struct wishes *list); /* [loop] */

#endif
