/*
 * peer_requests.h - serves the requests that replicas send to each other on their own behalf.
 *
 * They travel as forwarded frames of term 0 and bypass the request table, so no client can send them.
 */
#ifndef BROKER_PROCESS_PEER_REQUESTS_H
#define BROKER_PROCESS_PEER_REQUESTS_H

#include "broker/process/modules.h"
#include "dledger/node.h"

/* Serves the request in `relay` and answers it under `ticket`. An unknown code is answered with ERR_MALFORMED. */
void peer_request_serve(struct modules *m, dl_peer_t from, uint64_t ticket, const struct dl_relay *relay);

#endif
