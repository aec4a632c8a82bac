/* client_settings.h - completes the Settings that a client has sent with those that the broker decides. Pure. */
#ifndef BROKER_GRPC_CLIENT_SETTINGS_H
#define BROKER_GRPC_CLIENT_SETTINGS_H

#include "broker/protocols/grpc/core/arena.h"
#include "proto/messaging.pb-c.h"

/* Completes the settings of a producer. New messages lie in the arena. */
void client_settings_for_producer(struct arena *arena, Mq__Settings *settings, int64_t body_max_bytes);
/* Completes the settings of a consumer. `config` is the JSON of its group's configuration, or "" for the defaults. */
void client_settings_for_consumer(struct arena *arena, Mq__Settings *settings, struct str config);

#endif
