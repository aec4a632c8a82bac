/* about.h - what the brokers can do, how the console's questions fare, the doctor, and the support bundle. */
#ifndef CONSOLE_API_ABOUT_H
#define CONSOLE_API_ABOUT_H

#include "console/http/request.h"

#define DOCTOR_TIMEOUT_MS 60000u /* each server that hangs costs three seconds */

request_step about_doctor; /* on a worker */
request_step about_capabilities, about_model, about_support;
request_step about_support_servers; /* on a worker, and only for an admin */

#endif
