/*
 * routes.c - THE table of the API: method, path, least role, and the steps that answer (http/request.h).
 *
 * The first row that fits counts, so a fixed path stands before a pattern that would take it. api/openapi.yaml
 * describes each row; tests/console/openapi.py compares the two.
 */
#include "console/routes.h"

#include "console/api/about.h"
#include "console/api/accounts.h"
#include "console/api/changes.h"
#include "console/api/cluster.h"
#include "console/api/fanout.h"
#include "console/api/groups.h"
#include "console/api/health.h"
#include "console/api/members.h"
#include "console/api/messages/dead_letters.h"
#include "console/api/messages/messages.h"
#include "console/api/messages/waiting.h"
#include "console/api/migrations.h"
#include "console/api/names.h"
#include "console/api/overview.h"
#include "console/api/plans.h"
#include "console/api/quotas.h"
#include "console/api/readings.h"
#include "console/api/relays.h"
#include "console/api/sample.h"
#include "console/api/scaling.h"
#include "console/api/series.h"
#include "console/api/session.h"
#include "console/api/setup.h"
#include "console/api/topics.h"

const struct endpoint routes_api[] = {
    /* a visit */
    {"GET", "/session", ROLE_NONE, .on_loop = session_get},
    {"POST", "/session", ROLE_NONE, .on_loop = session_find_user, .on_worker = session_check_password,
     .after = session_begin},
    {"POST", "/session/end", ROLE_NONE, .on_loop = session_end},
    {"GET", "/events", ROLE_VIEWER, .on_loop = session_events},

    /* what the mirror knows */
    {"GET", "/overview", ROLE_VIEWER, .on_loop = overview_get},
    {"GET", "/problems", ROLE_VIEWER, .on_loop = overview_problems},
    {"POST", "/silences", ROLE_OPERATOR, .on_loop = overview_silence, .on_worker = overview_keep_silences},
    {"GET", "/topics", ROLE_VIEWER, .on_loop = topics_list},
    {"GET", "/topics/{topic}", ROLE_VIEWER, .on_loop = topics_one},
    {"GET", "/topics/{topic}/groups", ROLE_VIEWER, .on_loop = readings_of_topic},
    {"GET", "/topics/{topic}/queues", ROLE_VIEWER, .on_loop = topics_queues},
    {"GET", "/topics/{topic}/sample", ROLE_VIEWER, .on_loop = sample_prepare_queue,
     .on_worker = sample_queue},
    {"GET", "/topics/{topic}/clients", ROLE_VIEWER, .on_loop = sample_prepare_senders,
     .on_worker = sample_senders},
    {"GET", "/topics/{topic}/route", ROLE_VIEWER, .on_worker = setup_route},
    {"GET", "/topics/{topic}/settings", ROLE_VIEWER, .on_loop = setup_prepare_topic,
     .on_worker = setup_topic},
    {"GET", "/groups", ROLE_VIEWER, .on_loop = groups_list},
    {"GET", "/groups/{group}", ROLE_VIEWER, .on_loop = groups_one},
    {"GET", "/groups/{group}/queues", ROLE_VIEWER, .on_loop = readings_of_group},
    {"GET", "/groups/{group}/clients", ROLE_VIEWER, .on_loop = members_prepare, .on_worker = members_ask,
     .after = members_list},
    {"GET", "/groups/{group}/clients/{client}/stack", ROLE_VIEWER, .on_loop = members_prepare,
     .on_worker = members_stack},
    {"GET", "/cluster", ROLE_VIEWER, .on_loop = cluster_get},
    {"GET", "/cluster/failovers", ROLE_VIEWER, .on_loop = cluster_failovers},
    {"GET", "/cluster/migrations", ROLE_VIEWER, .on_worker = migrations_get},
    {"GET", "/cluster/scaling", ROLE_VIEWER, .on_worker = scaling_get, .timeout_ms = SCALING_TIMEOUT_MS},
    {"GET", "/cluster/{broker}/replicas", ROLE_VIEWER, .on_loop = cluster_replicas},
    {"GET", "/cluster/{broker}/settings", ROLE_VIEWER, .on_loop = setup_prepare_broker,
     .on_worker = setup_broker},
    {"GET", "/quotas", ROLE_VIEWER, .on_loop = fanout_prepare, .on_worker = quotas_list},
    {"GET", "/accounts/users", ROLE_ADMIN, .on_loop = fanout_prepare, .on_worker = accounts_list_users},
    {"GET", "/accounts/users/{user}/connections", ROLE_ADMIN, .on_worker = accounts_list_connections},
    {"GET", "/accounts/rules", ROLE_ADMIN, .on_loop = fanout_prepare, .on_worker = accounts_list_rules},
    {"GET", "/doctor", ROLE_VIEWER, .on_worker = about_doctor, .timeout_ms = DOCTOR_TIMEOUT_MS},
    {"GET", "/history", ROLE_VIEWER, .on_loop = series_from_memory, .on_worker = series_ask_prometheus,
     .after = series_from_prometheus},
    {"GET", "/search", ROLE_VIEWER, .on_loop = names_search},
    {"GET", "/model", ROLE_VIEWER, .on_loop = about_model},
    {"GET", "/capabilities", ROLE_VIEWER, .on_loop = about_capabilities},
    {"GET", "/support", ROLE_VIEWER, .on_loop = about_support, .on_worker = about_support_servers,
     .timeout_ms = DOCTOR_TIMEOUT_MS},

    /* messages */
    {"GET", "/messages", ROLE_VIEWER, .on_worker = messages_search},
    {"POST", "/messages", ROLE_OPERATOR, .on_loop = plans_wish_to_send, .on_worker = plans_apply_at_once},
    {"GET", "/messages/{id}", ROLE_VIEWER, .on_worker = messages_get},
    {"GET", "/messages/{id}/body", ROLE_VIEWER, .on_worker = messages_body},
    {"GET", "/messages/{id}/life", ROLE_VIEWER, .on_worker = messages_life},
    {"GET", "/timers", ROLE_VIEWER, .on_loop = fanout_prepare, .on_worker = waiting_reply_timers},
    {"GET", "/transactions", ROLE_VIEWER, .on_loop = fanout_prepare, .on_worker = waiting_reply_transactions},
    {"GET", "/dead-letters", ROLE_VIEWER, .on_loop = dead_letters_choose, .on_worker = dead_letters_list},
    {"GET", "/dead-letters/{group}", ROLE_VIEWER, .on_worker = dead_letters_of_group},
    {"GET", "/dead-letters/{group}/messages", ROLE_VIEWER, .on_worker = dead_letters_messages},

    /* changes */
    {"GET", "/actions", ROLE_VIEWER, .on_loop = plans_actions},
    {"GET", "/plans", ROLE_OPERATOR, .on_loop = plans_list},
    {"POST", "/plans", ROLE_OPERATOR, .on_loop = plans_read_wish, .on_worker = plans_preview,
     .after = plans_shelve, .timeout_ms = PLANS_TIMEOUT_MS},
    {"GET", "/plans/{id}", ROLE_OPERATOR, .on_loop = plans_get},
    {"POST", "/plans/{id}/apply", ROLE_OPERATOR, .on_loop = plans_take, .on_worker = plans_apply,
     .after = plans_shelve, .timeout_ms = PLANS_TIMEOUT_MS},
    {"GET", "/changes", ROLE_VIEWER, .on_loop = changes_list},
    {"GET", "/changes/{id}", ROLE_OPERATOR, .on_loop = changes_lend_log, .on_worker = changes_read},
    {"GET", "/topics/{topic}/relays", ROLE_VIEWER, .on_worker = relays_get},
    {"GET", "/definitions", ROLE_VIEWER, .on_worker = changes_definitions},
    {"GET", "/users", ROLE_ADMIN, .on_worker = changes_users},

    {0},
};

const struct endpoint routes_probes[] = {
    {"GET", "/livez", ROLE_NONE, .on_loop = health_ready},
    {"GET", "/readyz", ROLE_NONE, .on_loop = health_ready},
    {"GET", "/metrics", ROLE_NONE, .on_loop = health_metrics},
    {0},
};
