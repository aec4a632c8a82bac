/* reply_address.c - writes and checks the user's hash at the end of REPLY_TO_CLIENT; see reply_address.h. */
#include "broker/messaging/produce/reply_address.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/message/parking.h"
#include "common/auth/sha256.h"
#include "common/protocol/codes.h"

#define BINDING_PREFIX "#user-"
#define BINDING_CHARS  (sizeof BINDING_PREFIX - 1 + 16)

static struct str binding_for(struct str user, char text[BINDING_CHARS + 1])
{
    struct sha256 sha;
    uint8_t hash[SHA256_BYTES];
    sha256_begin(&sha);
    sha256_add(&sha, user.p, user.len);
    sha256_end(&sha, hash);
    snprintf(text, BINDING_CHARS + 1, BINDING_PREFIX "%016" PRIx64, get_be64(hash));
    return str_of(text);
}

/* Returns the binding at the end of an address, or an empty string. */
static struct str binding_of(struct str address)
{
    if (address.len <= BINDING_CHARS)
        return STR("");
    struct str end = {address.p + address.len - BINDING_CHARS, BINDING_CHARS};
    return str_starts(end, BINDING_PREFIX) ? end : STR("");
}

struct str reply_address_bind(const struct front *f, struct str user, struct str properties, uint8_t *text)
{
    if (!f->admission || user.len == 0)
        return properties;
    struct str address = message_property(properties, PROP_REPLY_TO_CLIENT);
    if (address.len == 0 || address.len > CLIENT_ID_FULL_MAX || binding_of(address).len > 0)
        return properties;
    char binding[BINDING_CHARS + 1];
    char property[sizeof PROP_REPLY_TO_CLIENT + CLIENT_ID_FULL_MAX + BINDING_CHARS + 2];
    snprintf(property, sizeof property, PROP_REPLY_TO_CLIENT "\1%.*s%s\2", (int)address.len, address.p,
             binding_for(user, binding).p);
    struct str bound =
        properties_with(properties, (const char *[]){PROP_REPLY_TO_CLIENT, NULL}, str_of(property), text);
    return bound.p ? bound : properties; /* Properties of that length are refused afterwards. */
}

struct str reply_address_client(struct str properties)
{
    struct str address = message_property(properties, PROP_REPLY_TO_CLIENT);
    return (struct str){address.p, address.len - binding_of(address).len};
}

const struct client *reply_address_find(const struct front *f, struct str properties)
{
    const struct client *client = clients_producer(f->clients, reply_address_client(properties));
    struct str wanted = binding_of(message_property(properties, PROP_REPLY_TO_CLIENT));
    const char *user = client && wanted.len > 0 ? admission_user_of(f->admission, client->handle.id) : NULL;
    char binding[BINDING_CHARS + 1];
    return !user || str_eq(wanted, binding_for(str_of(user), binding)) ? client : NULL;
}
