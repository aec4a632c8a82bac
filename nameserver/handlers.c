/*
 * handlers.c - the NAMESERVER handlers of common/protocol/requests.def. A code without one is answered with "not
 * supported". The file of each handler says what its requests and answers hold.
 */
#include "nameserver/handlers.h"

#include "common/protocol/codes.h"
#include "nameserver/guard.h"

#define NAMESERVER(handler, senders) .fn = handler, .flags = senders
#define NO_NAMESERVER

const struct dispatch_row handler_rows[] = {
#define REQUEST(code_name, number, broker, nameserver, ...) \
    {.code = code_name, .name = #code_name, nameserver},
#include "common/protocol/requests.def"
};
const uint32_t handler_row_count = sizeof handler_rows / sizeof handler_rows[0];
