/* vitals.c - see vitals.h. */
#include "common/vitals.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/clock.h"
#include "common/descriptors.h"
#include "common/json_put.h"
#include "common/tls.h"

static void put_number(struct jw *w, const char *key, uint64_t value)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, value);
    jw_put_cstr(w, key, text);
}

void vitals_put_process(struct jw *w, uint64_t connections_max)
{
    struct descriptor_shares shares = descriptors_now();
    struct refusals refusals = descriptors_refusals();
    put_number(w, "serverTime", clock_wall_ms());
    put_number(w, "descriptorLimit", shares.limit);
    put_number(w, "clientDescriptors", shares.clients);
    put_number(w, "connectionsMax", connections_max);
    put_number(w, "connectionsRefused", refusals.count);
    put_number(w, "connectionRefusedTime", refusals.last_ms);
}

void vitals_put_tls(struct jw *w)
{
    struct tls_health tls = tls_health();
    if (tls.expires_s != UINT64_MAX)
        put_number(w, "tlsExpiryTimestamp", tls.expires_s * 1000);
    jw_put_cstr(w, "tlsFilesRefused", tls.files_are_refused ? "true" : "false");
}
