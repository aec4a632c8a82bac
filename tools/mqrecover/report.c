/* report.c - prints what the commands of mqrecover have found; see report.h. */
#include "tools/mqrecover/report.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/state/retention/retention.h"
#include "common/base/clock.h"
#include "common/base/escape.h"
#include "common/net/addr.h"
#include "dledger/core/members.h"

#define MINUTE_MS 60000u

void report_store(const struct stopped_store *t)
{
    escape_printf("Replica n%u of group %s, store %s\n", t->self - 1, t->group, t->dir);
    if (t->last_index > 0)
        printf("This replica's log ends with entry %" PRIu64 " of term %" PRIu64 ".\n", t->last_index,
               t->last_term);
    else
        puts(t->has_log ? "The end of this replica's log cannot be read." : "This replica has no log.");
    report_time("Its newest message was stored at", t->newest_message_ms);
}

void report_time(const char *label, uint64_t wall_ms)
{
    if (wall_ms == 0)
        return;
    char text[CLOCK_TEXT_SIZE];
    clock_text(wall_ms, text);
    uint64_t now_ms = clock_wall_ms(), minutes = now_ms > wall_ms ? (now_ms - wall_ms) / MINUTE_MS : 0;
    printf("%s %s, %" PRIu64 " h %" PRIu64 " min ago.\n", label, text, minutes / 60, minutes % 60);
}

void report_grace(void)
{
    printf("However old they are, no archived messages expire in the restored group's first %u hours. If a "
           "wrong "
           "retention has caused this restore, correct it in that time.\n",
           (unsigned)(RETENTION_GRACE_MS / MINUTE_MS / 60));
}

void report_members(const struct dl_members *members)
{
    for (uint32_t i = 0; i < members->count; i++) {
        char address[DL_HOST_MAX + sizeof "[]:65535"];
        addr_join(members->address[i].host, members->address[i].port, address, sizeof address);
        escape_printf("%sn%u-%s", i > 0 ? ";" : "", members->id[i] - 1, address);
    }
}

void report_promoted_standbys(const struct dl_members *named, const struct dl_members *stored,
                              const struct dl_members *backed_up, dl_peer_t self)
{
    for (uint32_t i = 0; i < named->count; i++) {
        dl_peer_t id = named->id[i];
        if (!members_is_standby(stored, id) && !(backed_up && members_is_standby(backed_up, id)))
            continue;
        printf("n%u was a standby, and will be a voter.", id - 1);
        if (id != self) /* The list must name the replica that is recovered. */
            printf(" To avoid that, name only the voters with --peers, "
                   "and add the standby again afterwards.");
        puts("");
    }
}
