/* handle_send.h - decodes the request header that sends and replies have in common. */
#ifndef BROKER_REMOTING_HANDLE_SEND_H
#define BROKER_REMOTING_HANDLE_SEND_H

#include "broker/messaging/produce/send.h"

/* Fills in all of `in` but is_reply, remake and done. Returns false if it has refused a malformed request. */
bool send_decode(const struct request *req, struct send_request *in);

#endif
