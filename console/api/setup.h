/* setup.h - how things are set up: route and settings of a topic, configuration of a broker. */
#ifndef CONSOLE_API_SETUP_H
#define CONSOLE_API_SETUP_H

#include "console/http/request.h"

request_step setup_route, setup_prepare_topic, setup_topic, setup_prepare_broker, setup_broker;

#endif
