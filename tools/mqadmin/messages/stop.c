/* stop.c - turns signals and failures into one request to stop; see stop.h. */
#include "tools/mqadmin/messages/stop.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stddef.h>
#include <sys/eventfd.h>

static atomic_bool is_requested;
static atomic_int event = -1;

void stop_request(void)
{
    is_requested = true;
    if (event >= 0)
        (void)eventfd_write(event, 1);
}

bool stop_is_requested(void)
{
    return is_requested;
}

static void on_signal(int number)
{
    (void)number;
    int saved = errno;
    stop_request();
    errno = saved;
}

int stop_on_signals(void)
{
    if (event >= 0)
        return event;
    event = eventfd(0, EFD_CLOEXEC);
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = (int)(SA_RESTART | SA_RESETHAND)};
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    return event;
}
