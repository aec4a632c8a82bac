/* contacts.h - connections to single addresses. [loop] */
#ifndef CLIENT_RPC_CONTACTS_H
#define CLIENT_RPC_CONTACTS_H

#include "client/base/context.h"

/* The one to this address, or a new one in the place of that which has been idle for longest. NULL: it is no address,
 * or all places are in use. */
struct contact *contact_for(struct lmq_client *c, const char *address);
void contacts_close(struct lmq_client *c, const char *address); /* if there is one */
void contacts_release(struct lmq_client *c);

#endif
