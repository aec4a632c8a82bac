/* reserve.c - the room in a full log for the sends of the group that holds it; see reserve.h. */
#include "broker/storage/retention/reserve.h"

#include <sys/param.h>

#include "broker/pipeline/clients/clients.h"
#include "broker/state/state.h"
#include "broker/storage/retention/disk_space.h"

#define LOG_SHARE    8u  /* The reserve is the log's size divided by this, */
#define SEGMENTS_MIN 2u  /* or this many segments. */
#define GRANT_SHARE  16u /* A grant gives a connection what is left, divided by this. */

static uint64_t log_bytes(const struct front *f)
{
    struct dl_store_view log;
    dl_store_view(f->store, &log);
    return log.end_pos - MIN(state_log_begin(f->state), log.end_pos);
}

static bool is_same_host(const union addr *a, const union addr *b)
{
    if (a->any.sa_family != b->any.sa_family)
        return false;
    if (a->any.sa_family == AF_INET6)
        return memcmp(&a->v6.sin6_addr, &b->v6.sin6_addr, sizeof a->v6.sin6_addr) == 0;
    return a->v4.sin_addr.s_addr == b->v4.sin_addr.s_addr;
}

static bool has_host(const struct reserve *r, const union addr *address)
{
    for (uint32_t i = 0; i < MIN(r->hosts_added, RESERVE_HOSTS_MAX); i++)
        if (is_same_host(&r->hosts[i], address))
            return true;
    return false;
}

void reserve_note_consumer(struct reserve *r, struct str group, const union addr *address)
{
    if (r->full_bytes > 0 && str_is(group, r->group) && !has_host(r, address))
        r->hosts[r->hosts_added++ % RESERVE_HOSTS_MAX] = *address;
}

static void note_members(struct reserve *r, const struct front *f)
{
    struct str group = str_of(r->group);
    const struct client_group *g = clients_group(f->clients, CLIENT_CONSUMER, group);
    if (!g)
        return;
    struct walk walk;
    clients_walk_members(f->clients, g, &walk);
    uint64_t end = r->hosts_added + RESERVE_HOSTS_MAX;
    for (const struct client *member; r->hosts_added < end && (member = walk_next(&walk));)
        reserve_note_consumer(r, group, &member->addr);
    walk_end(&walk);
}

static void follow_holder(struct reserve *r, const struct front *f, const char *group, uint64_t progress)
{
    uint64_t now_ms = loop_now_ms(f->loop);
    bool is_another = r->full_bytes == 0 || strcmp(r->group, group) != 0;
    if (is_another) {
        r->hosts_added = 0;
        r->is_granted = false;
    }
    if (is_another || progress != r->progress) {
        r->moved_ms = now_ms;
        r->grant_ms = now_ms + (uint64_t)f->settings->reader_confirm_ms;
    } else if (now_ms >= r->grant_ms) {
        r->grant_ms = now_ms + (now_ms - r->moved_ms);
        r->is_granted = true;
        r->sender_count = 0;
    }
    ENSURE(str_copy(str_of(group), r->group, sizeof r->group));
    r->progress = progress;
}

void reserve_open(struct reserve *r, const struct front *f, struct disk_space_watch *disk_space,
                  const char *group, uint64_t progress)
{
    follow_holder(r, f, group, progress);
    uint64_t bytes = log_bytes(f);
    if (r->full_bytes == 0)
        r->full_bytes = bytes;
    uint64_t wanted = MAX(r->full_bytes / LOG_SHARE, SEGMENTS_MIN * (uint64_t)f->settings->segment_bytes);
    uint64_t largest = MAX(bytes + disk_space_headroom(disk_space), r->full_bytes);
    r->bytes = MIN(wanted, (largest - r->full_bytes) / 2);
    note_members(r, f);
}

void reserve_close(struct reserve *r)
{
    r->full_bytes = 0;
    r->hosts_added = 0;
}

static in_port_t port_of(const union addr *address)
{
    return address->any.sa_family == AF_INET6 ? address->v6.sin6_port : address->v4.sin_port;
}

/* Returns what the connection has used of this grant, or NULL if too many share it. */
static struct reserve_sender *get_sender(struct reserve *r, const union addr *address)
{
    for (uint32_t i = 0; i < r->sender_count; i++)
        if (port_of(&r->senders[i].address) == port_of(address) &&
            is_same_host(&r->senders[i].address, address))
            return &r->senders[i];
    if (r->sender_count == RESERVE_SENDERS_MAX)
        return NULL;
    r->senders[r->sender_count] = (struct reserve_sender){.address = *address};
    return &r->senders[r->sender_count++];
}

bool reserve_admits(struct reserve *r, const struct front *f, const union addr *sender, size_t bytes)
{
    if (!has_host(r, sender))
        return false;
    uint64_t size = log_bytes(f), limit = r->full_bytes + r->bytes;
    struct reserve_sender *used = r->is_granted && size < limit ? get_sender(r, sender) : NULL;
    if (!used || used->bytes > (limit - size) / GRANT_SHARE)
        return false;
    used->bytes += bytes;
    return true;
}
