/* producers.c - digests of producers' connections, and their form in a half message; see producers.h. */
#include "broker/messaging/transaction/producers.h"

#include "broker/pipeline/request/pending.h"
#include "common/base/crc.h"
#include "common/base/mem.h"

/* A mark has the address's digest in its lowest bits, then the client id's, then these flags. It is stored. */
#define DIGEST_BITS    30u
#define DIGEST_MASK    ((1u << DIGEST_BITS) - 1)
#define MARK_FORWARDED (UINT64_C(1) << 60)
#define MARK_PRESENT   (UINT64_C(1) << 62)

#define PROXY_CLIENT_ID "rmq-proxy-producer-client"

static uint32_t digest_of(struct str bytes)
{
    uint32_t digest = crc32c(0, bytes.p, bytes.len) & DIGEST_MASK;
    return digest != 0 ? digest : 1;
}

static uint32_t address_digest(const union addr *address)
{
    uint8_t bytes[sizeof address->v6.sin6_addr + sizeof(uint16_t)];
    struct wr w = wr_of(bytes, sizeof bytes);
    struct sockaddr_in v4 = addr_v4(address);
    if (address->any.sa_family == AF_INET6)
        wr_bytes(&w, &address->v6.sin6_addr, sizeof address->v6.sin6_addr);
    else
        wr_bytes(&w, &v4.sin_addr, sizeof v4.sin_addr);
    wr_bytes(&w, &v4.sin_port, sizeof v4.sin_port);
    return digest_of((struct str){(const char *)bytes, (size_t)(w.p - bytes)});
}

static struct producer_identity identity_of(const union addr *address, struct str client_id)
{
    return (struct producer_identity){.address = address_digest(address),
                                      .client_id = client_id.len > 0 ? digest_of(client_id) : 0,
                                      .host = addr_v4(address).sin_addr.s_addr};
}

struct producer_identity producers_identify(const struct clients *clients, const struct pending *request)
{
    const char *id = request->relayed_here ? request->client_id : clients_id_of(clients, request->handle.id);
    return identity_of(&request->client, str_of(id));
}

uint64_t producers_mark(const struct clients *clients, const struct pending *send)
{
    struct producer_identity identity = producers_identify(clients, send);
    return MARK_PRESENT | (send->relayed_here ? MARK_FORWARDED : 0) |
           (uint64_t)identity.client_id << DIGEST_BITS | identity.address;
}

struct sender producers_read_mark(const struct message *half)
{
    uint64_t mark = half->prepared_offset;
    union addr born = {.v4 = half->born};
    born.v4.sin_family = AF_INET;
    struct sender sender = {.identity = identity_of(&born, STR(""))};
    if (mark & MARK_PRESENT) {
        sender.identity.address = mark & DIGEST_MASK;
        sender.identity.client_id = mark >> DIGEST_BITS & DIGEST_MASK;
        sender.is_marked = true;
        sender.was_forwarded = mark & MARK_FORWARDED;
    }
    return sender;
}

bool producers_is_proxy(const struct producer_identity *identity)
{
    return identity->client_id == digest_of(STR(PROXY_CLIENT_ID));
}

void producers_add(struct producer_list *list, struct producer producer)
{
    list->items = mem_grow(list->items, list->count, &list->cap, sizeof list->items[0]);
    list->items[list->count++] = producer;
}

static void add_link(void *list, const struct client *member, const struct client_handle *handle,
                     const union addr *address)
{
    if (handle->ops) /* A follower's copy of a gRPC heartbeat has no connection here. */
        producers_add(
            list, (struct producer){.identity = identity_of(address, str_of(member->id)), .handle = *handle});
}

void producers_add_local(struct producer_list *list, const struct client_group *g)
{
    if (g)
        clients_each_link(g, add_link, list);
}
