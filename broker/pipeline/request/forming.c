/* forming.c - see forming.h. */
#include "broker/pipeline/request/forming.h"

#include <inttypes.h>
#include <stdio.h>

bool forming_waits_for(const struct settings *settings, struct dl_node *node, struct dl_transport *transport,
                       char text[FORMING_TEXT_MAX])
{
    struct dl_node_status status;
    dl_node_status(node, &status);
    struct settings_peer peers[DL_PEERS_MAX];
    struct err err;
    uint32_t count;
    dl_peer_t self, preferred;
    if (status.core.joined || settings->join || status.core.leader != DL_NOBODY ||
        settings_group(settings, peers, &count, &self, &preferred, &err) != 0)
        return false;
    size_t len = 0;
    for (uint32_t i = 0; i < count && len < FORMING_TEXT_MAX; i++) {
        if (peers[i].id != self && !transport->is_up(transport->impl, peers[i].id))
            len += (size_t)snprintf(text + len, FORMING_TEXT_MAX - len, "%sn%u at %s:%u", len > 0 ? ", " : "",
                                    peers[i].id - 1, peers[i].host, peers[i].port);
    }
    return len > 0;
}

bool forming_is_stalled(struct dl_node *node, char text[FORMING_TEXT_MAX])
{
    struct dl_node_status status;
    dl_node_status(node, &status);
    const struct dl_core_view *core = &status.core;
    if (core->leader != DL_NOBODY || (!core->in_doubt && (core->joined || core->last == 0)))
        return false;
    char unheard[48] = "";
    if (core->unheard != DL_NOBODY)
        snprintf(unheard, sizeof unheard, "; n%u does not answer", core->unheard - 1);
    const char *cause = core->in_doubt ? "after a torn or damaged write"
                        : core->fenced ? "after a power cut"
                                       : "with a new store";
    snprintf(text, FORMING_TEXT_MAX,
             "no vote %s, and no leader to admit it; its log ends in term %" PRIu64 " with entry %" PRIu64
             "%s; if this lasts, see docs/operate/runbook.md",
             cause, core->last_term, core->last, unheard);
    return true;
}
