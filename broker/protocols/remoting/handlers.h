/*
 * handlers.h - the BROKER handlers of requests.def, and their table. req->user is the module that the row names, and
 * req->context the struct front. The file of each handler names the RocketMQ class whose behaviour it follows.
 */
#ifndef BROKER_FRONT_HANDLERS_H
#define BROKER_FRONT_HANDLERS_H

#include "common/rpc/dispatch.h"

/* Serves producers, and messages that consumers send back. */
struct send_handlers {
    const struct front *f;
    struct questions *questions;
    const struct delay_levels *delays;
    struct pushes *pushes;
    struct statics *statics;
    const struct sending *sending;
    struct gather *gather;
};

/* Serves pulls, pops, offsets and queue locks. */
struct consume_handlers {
    const struct front *f;
    struct lock_splits *lock_splits;
    struct finished *finished;
    struct offered_starts *offered_starts;
    struct rewind *rewind;
    struct gather *gather;
    struct guard *guard;
    struct retention *retention;
    struct pulls *pulls;
    const struct remote_members *remote_members;
    const struct group_progress *group_progress;
    struct pops *pops;
    const struct pulling *pulling;
    struct lite *lite;
    struct statics *statics;
    struct pull_responses *pull_responses;
};

/* Serves heartbeats, rebalancing and questions to clients. */
struct client_handlers {
    const struct front *f;
    struct pushes *pushes;
    struct route_lookup *route_lookup;
    struct hasten *hasten;
    struct member_copies *member_copies;
    struct watchers *watchers;
    struct filters *filters;
    const struct remote_members *remote_members;
    struct pops *pops;
    struct hold *hold;
    struct reader_tracker *reader_tracker;
};

/* Serves the operators' changes. */
struct admin_handlers {
    const struct front *f;
    struct drainer *drainer;
    struct gather *gather;
    struct conf *conf;
    struct cluster *cluster;
    struct retention *retention;
    const struct account_source *more_accounts;
    struct slots *slots;
    struct throttle *throttle;
    struct leaders *leaders;
    struct reader_tracker *reader_tracker;
    struct statics *statics;
    const struct resetting *resetting;
    struct lite *lite;
};

/* Serves the operators' reports, and the drain and election of replicas. */
struct report_handlers {
    const struct front *f;
    struct audit *audit;
    struct cluster *cluster;
    struct disk_space_watch *disk_space;
    struct front_rates *rates;
    struct address_clients *address_clients;
    struct retention *retention;
    struct conf *conf;
    struct flows *flows;
    struct recent *recent;
    struct replica_drain *replica_drain;
    struct gather *gather;
    struct lite *lite;
    struct start_exchange *start_exchange;
    const struct raft_status *raft_status;
    const struct group_progress *group_progress;
};

extern const struct dispatch_row handler_rows[];
extern const uint32_t handler_row_count;

/* queue_ops.c. For an ordinary queue, they go on in the ordinary_* functions below. */
void handle_offset_query(struct request *req);   /* 14 */
void handle_offset_update(struct request *req);  /* 15 */
void handle_offset_by_time(struct request *req); /* 29 */
void handle_offset_max(struct request *req);     /* 30 */
void handle_offset_min(struct request *req);     /* 31 */
void handle_earliest_time(struct request *req);  /* 32 */
void handle_locks(struct request *req);          /* 41, 42 */
void handle_topic_delete(struct request *req);   /* 215 */
void handle_reset(struct request *req);          /* 222, 314, MOVE_OFFSETS */
/* handle_send.c */
void handle_send(struct request *req); /* 10, 310, 320 */
/* handle_reply.c */
void handle_send_reply(struct request *req); /* 324, 325 */
/* handle_recall.c */
void handle_recall(struct request *req); /* 370 */
/* handle_back.c */
#define SENDS_TRIES_MAX 121 /* from this version on (3.4.9) clients say how many tries they want */
void handle_send_back(struct request *req); /* 36 */
/* handle_end.c */
void handle_end_transaction(struct request *req); /* 37 */
/* handle_decide.c */
void handle_resume_check(struct request *req); /* 323 */
void handle_transaction_decide(struct request *req);

/* handle_user_connections.c */
void handle_user_connections(struct request *req);
/* handle_transactions.c: our own verbs for mqadmin */
void handle_transaction_list(struct request *req);   /* TRANSACTION_LIST */
void handle_transaction_status(struct request *req); /* TRANSACTION_STATUS */
/* handle_topic.c */
void handle_topic_put(struct request *req);      /* 17 */
void handle_topic_put_list(struct request *req); /* 18 */
void ordinary_delete_topic(struct request *req);
void handle_topic_delete_list(struct request *req);
void handle_topics_all(struct request *req);    /* 21 */
void handle_topic_get(struct request *req);     /* 351 */
void handle_system_topics(struct request *req); /* 305 */
/* handle_group.c */
void handle_group_put(struct request *req);      /* 200 */
void handle_group_put_list(struct request *req); /* 225 */
void handle_group_delete(struct request *req);   /* 207 */
void handle_group_delete_list(struct request *req);
void handle_groups_all(struct request *req); /* 201 */
void handle_group_get(struct request *req);  /* 352 */
/* handle_pull.c */
void handle_pull(struct request *req); /* 11, 361 */
/* handle_pop.c */
void handle_pop(struct request *req);          /* 200050 */
void handle_peek(struct request *req);         /* 200052 */
void handle_notification(struct request *req); /* 200054 */
void handle_polling_info(struct request *req); /* 200055 */
void lite_handle_pop(struct request *req);     /* 200070 */
/* handle_ack.c */
void handle_ack(struct request *req);              /* 200051 */
void handle_batch_ack(struct request *req);        /* 200151 */
void handle_change_invisible(struct request *req); /* 200053 */
/* handle_view.c */
void handle_view_message(struct request *req); /* 33 */
/* handle_query.c */
void handle_query_message(struct request *req); /* 12 */
/* handle_reset.c */
void ordinary_reset(struct request *req, struct str group);
/* handle_status.c */
void handle_consumer_status(struct request *req); /* 223 */
/* handle_offset.c */
void ordinary_query_offset(struct request *req);
void ordinary_commit_offset(struct request *req);
void handle_offsets_all(struct request *req); /* 43 */
/* handle_queue.c */
void ordinary_offset_by_time(struct request *req);
void ordinary_max_offset(struct request *req);
void ordinary_min_offset(struct request *req);
void ordinary_earliest_time(struct request *req);
void handle_delay_offsets(struct request *req); /* 45 */
/* handle_client.c */
void handle_heartbeat(struct request *req);           /* 34 */
void handle_unregister(struct request *req);          /* 35 */
void handle_consumer_list(struct request *req);       /* 38 */
void handle_check_client_config(struct request *req); /* 46 */
void handle_watch_leader(struct request *req);        /* WATCH_LEADER */
/* handle_assignment.c */
void handle_assignment(struct request *req); /* 400 */
/* handle_lock.c */
struct lock_splits {
    struct lock_split *first; /* of the large requests that are under way */
};
void ordinary_locks(struct request *req);
/* handle_consumer.c */
void handle_consumer_connections(struct request *req); /* 203 */
void handle_producer_connections(struct request *req); /* 204 */
void handle_all_producers(struct request *req);        /* 328 */
void handle_subscription(struct request *req);         /* 345 */
void handle_producer_members(struct request *req);     /* PRODUCER_MEMBERS, by way of elsewhere.c */
/* handle_ask.c */
void handle_running_info(struct request *req);     /* 307 */
void handle_consume_directly(struct request *req); /* 309 */
void handle_ask_for_leader(struct request *req);   /* both, by way of elsewhere.c */
/* handle_flows.c */
void handle_stats_data(struct request *req);    /* 315 */
void handle_stats_changes(struct request *req); /* STATS_CHANGES */
/* handle_broker.c */
void handle_runtime_info(struct request *req);   /* 28 */
void handle_get_config(struct request *req);     /* 26 */
void handle_delete_expired(struct request *req); /* 329 */
void handle_clean(struct request *req);          /* 306, 316 */
/* handle_settings.c */
void handle_update_config(struct request *req); /* 25 */
/* handle_ha.c */
void handle_ha_status(struct request *req); /* 907 */
/* handle_rows.c */
void handle_queue_rows(struct request *req); /* 321 */
void handle_time_spans(struct request *req); /* 303 */
/* handle_reading.c */
void handle_group_forbidden(struct request *req); /* 353 */
void handle_consume_mode(struct request *req);    /* 401 */
void handle_consume_modes(struct request *req);   /* 402 */
/* handle_stats.c */
void handle_topic_stats(struct request *req);          /* 202 */
void handle_consume_stats(struct request *req);        /* 208 */
void handle_broker_consume_stats(struct request *req); /* 317 */
void handle_topic_groups(struct request *req);         /* 300 */
void handle_topics_of_group(struct request *req);      /* 343 */
/* handle_accounts.c */
void handle_user_put(struct request *req);     /* 3001, 3002 */
void handle_user_delete(struct request *req);  /* 3003 */
void handle_user_get(struct request *req);     /* 3004 */
void handle_user_list(struct request *req);    /* 3005 */
void handle_rules_put(struct request *req);    /* 3006, 3007 */
void handle_rules_delete(struct request *req); /* 3008 */
void handle_rules_get(struct request *req);    /* 3009 */
void handle_rules_list(struct request *req);   /* 3010 */
/* handle_controller.c */
void handle_controller_metadata(struct request *req); /* 1005 */
void handle_sync_state(struct request *req);          /* 1006 */
void handle_elect_master(struct request *req);        /* 1002 */

/* handle_raft.c: our own verbs for mqadmin */
void handle_raft_status(struct request *req);   /* RAFT_STATUS */
void handle_raft_transfer(struct request *req); /* RAFT_TRANSFER */
void handle_drain_replica(struct request *req); /* DRAIN_REPLICA */
/* handle_members.c */
void handle_raft_members(struct request *req); /* RAFT_MEMBERS */
/* sites/handle_sites.c */
void handle_switch_site(struct request *req);
void handle_promote_site(struct request *req);
/* handle_backlog.c */
void handle_drain_change(struct request *req);
void handle_drain_list(struct request *req);
void handle_resize_plan(struct request *req);
/* handle_ordered_backlog.c */
void handle_ordered_backlog(struct request *req);
/* handle_quota.c */
void handle_quota_update(struct request *req);
void handle_quota_list(struct request *req);

/* handle_readers.c */
void handle_reader_list(struct request *req);
void handle_reader_release(struct request *req);
/* handle_retirement.c */
void handle_retirement_status(struct request *req);
void handle_retirement_change(struct request *req);
/* handle_preview.c */
void handle_deletion_preview(struct request *req);
/* handle_parked.c */
void handle_parked_list(struct request *req);
/* handle_life.c */
void handle_message_facts(struct request *req);
void handle_message_recent(struct request *req);

#endif
