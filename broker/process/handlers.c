/*
 * handlers.c - the BROKER handlers of common/protocol/requests.def. A code without one is answered with 3 (not
 * supported), and with its reason from common/protocol/unsupported.c.
 */
#include "broker/protocols/remoting/handlers.h"

#include "broker/cluster/catalogue/cluster.h"
#include "broker/cluster/static/static.h"
#include "broker/messaging/lite/lite.h"
#include "broker/messaging/migration/handlers.h"
#include "broker/messaging/redelivery/redelivery.h"
#include "broker/messaging/skip/skip.h"
#include "broker/pipeline/request/gate.h"
#include "broker/storage/snapshot/backup_requests.h"
#include "common/protocol/codes.h"

#define READ  ROW_LEADER
#define WRITE (ROW_LEADER | ROW_WRITE)

#define BROKER(module, handler, routing) .fn = handler, .flags = routing
#define ROUTING(handler)
#define PEER(module, handler)
#define NO_BROKER

const struct dispatch_row handler_rows[] = {
#define REQUEST(code_name, number, broker, ...) {.code = code_name, .name = #code_name, broker},
#include "common/protocol/requests.def"
};
const uint32_t handler_row_count = sizeof handler_rows / sizeof handler_rows[0];
