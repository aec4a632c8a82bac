/* doctor.h - /doctor: the findings of `mqadmin doctor`, as seen from the console's machine. */
#ifndef CONSOLE_API_DOCTOR_H
#define CONSOLE_API_DOCTOR_H

#include "console/http/request.h"

#define DOCTOR_TIMEOUT_MS 60000u /* each server that hangs costs three seconds */

request_step doctor_get; /* on a worker */

#endif
