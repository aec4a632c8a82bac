/* vitals.c - reports a server's clock, open files and certificates; see vitals.h. */
#include "common/vitals.h"

#include "common/base/clock.h"
#include "common/json/json_put.h"
#include "common/runtime/descriptors.h"
#include "common/tls/tls.h"

void vitals_put_process(struct jw *w, uint64_t connections_max)
{
    struct descriptor_shares shares = descriptors_now();
    struct refusals refusals = descriptors_refusals();
    jw_put_u64_text(w, "serverTime", clock_wall_ms());
    jw_put_u64_text(w, "descriptorLimit", shares.limit);
    jw_put_u64_text(w, "clientDescriptors", shares.clients);
    jw_put_u64_text(w, "connectionsMax", connections_max);
    jw_put_u64_text(w, "connectionsRefused", refusals.count);
    jw_put_u64_text(w, "connectionRefusedTime", refusals.last_ms);
}

void vitals_put_tls(struct jw *w)
{
    struct tls_health tls = tls_health();
    if (tls.expires_s != UINT64_MAX)
        jw_put_u64_text(w, "tlsExpiryTimestamp", tls.expires_s * 1000);
    jw_put_cstr(w, "tlsFilesRefused", tls.files_are_refused ? "true" : "false");
}
