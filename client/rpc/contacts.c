/* contacts.c - the connections over which lmq_client_request asks single addresses, kept for the next request. */
#include <stdio.h>

#include "client/rpc/contacts.h"
#include "common/rpc/caller.h"

struct contact *contact_for(struct lmq_client *c, const char *address)
{
    struct contact *place = NULL;
    char host[ADDRESS_MAX];
    uint16_t port;
    for (uint32_t i = 0; i < CLIENT_CONTACTS_MAX; i++) {
        struct contact *k = &c->contacts[i];
        if (k->caller && strcmp(k->address, address) == 0)
            return k;
        if (k->asking == 0 && (!place || k->used_ms < place->used_ms))
            place = k;
    }
    if (!place || addr_split(str_of(address), host, sizeof host, &port) != 0)
        return NULL;
    caller_free(place->caller);
    *place = (struct contact){.caller = caller_new(c->loop, host, port, c->options.connect_ms, NULL, NULL)};
    snprintf(place->address, sizeof place->address, "%s", address);
    return place;
}

void contacts_close(struct lmq_client *c, const char *address)
{
    for (struct contact *k = c->contacts; k < c->contacts + CLIENT_CONTACTS_MAX; k++) {
        if (!k->caller || strcmp(k->address, address) != 0)
            continue;
        struct caller *caller = k->caller;
        k->caller = NULL; /* first: a question that ends now asks on, and may take this place */
        caller_free(caller);
    }
}

void contacts_release(struct lmq_client *c)
{
    for (uint32_t i = 0; i < CLIENT_CONTACTS_MAX; i++)
        caller_free(c->contacts[i].caller);
}
