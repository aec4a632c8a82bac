/*
 * pull_response.h - sends the result of a pull, and rewrites the messages that a client would drop or misread. The
 * stored ones stay as they are.
 *
 * Go, C++ and ali-ons take every compressed body for zlib, so they get LZ4 and Zstandard bodies plain. ali-ons would
 * drop such a message with the rest of its response. It also drops one whose reconsumeTimes exceed its limit, as a dead
 * letter's do. And it ignores the result ACTION_RETRY for a message of its retry topic, so that gets its first topic
 * back.
 *
 * A response with a body to inflate is a job (common/runtime/job_queue.h) whose key is its topic. While it waits, its
 * stored bytes count against readsMaxBytes. Loop thread.
 */
#ifndef BROKER_REMOTING_PULL_RESPONSE_H
#define BROKER_REMOTING_PULL_RESPONSE_H

#include "broker/messaging/pull/pull.h"
#include "broker/pipeline/context/context.h"
#include "broker/pipeline/message/inflater.h"
#include "common/json/json.h"
#include "common/protocol/ali_ons.h"

struct pull_responses *pull_responses_new(const struct front *f, struct inflater *inflater);
extern const struct module pull_responses_module;

/* Sends the messages as they are stored. It fits pull_order.done. */
void pull_response_send(struct pending *p, const struct pull_result *result);

/* Returns true if this client's messages must pass pull_response_adapt. */
static inline bool pull_response_may_need_adapting(struct client_library client)
{
    return client.language == LANG_GO || client.language == LANG_CPP || client_is_ali_ons(client);
}

/* Sends the messages as this client needs them, perhaps after `p` has ended. Only the first message may take a
 * rewritten response beyond maxTransferBytesOnMessageInMemory; the client's next pull begins with those left out.
 * If ali-ons pulls its retry topic, `subscriptions` is a JSON object whose keys are that consumer's topics, and is
 * taken over. Otherwise it is NULL. */
void pull_response_adapt(struct pull_responses *all, struct pending *p, const struct pull_result *result,
                         struct json_doc *subscriptions);

#endif
