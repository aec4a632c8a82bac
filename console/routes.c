/*
 * routes.c - THE table of the API: method, path, least role, and the steps that answer (http/request.h).
 *
 * The first row that fits counts, so a fixed path stands before a pattern that would take it. api/openapi.yaml describes
 * each row; tests/console/openapi.py compares the two.
 */
#include "console/routes.h"

#include "console/api/health.h"
#include "console/api/session.h"

const struct endpoint routes_api[] = {
    /* a visit */
    {"GET", "/session", ROLE_NONE, .on_loop = session_get},
    {"POST", "/session", ROLE_NONE, .on_loop = session_find_user, .on_worker = session_check_password,
     .after = session_begin},
    {"POST", "/session/end", ROLE_NONE, .on_loop = session_end},
    {"GET", "/events", ROLE_VIEWER, .on_loop = session_events},

    /* what the mirror knows */

    /* messages */

    /* changes */

    {0},
};

const struct endpoint routes_probes[] = {
    {"GET", "/livez", ROLE_NONE, .on_loop = health_ready},
    {"GET", "/readyz", ROLE_NONE, .on_loop = health_ready},
    {"GET", "/metrics", ROLE_NONE, .on_loop = health_metrics},
    {0},
};
