/* console.h - the parts of a running mqconsole. main.c makes them; steps on the loop reach them by rq->console. */
#ifndef CONSOLE_CONSOLE_H
#define CONSOLE_CONSOLE_H

#include "common/runtime/loop.h"
#include "console/config/settings.h"

struct console {
    const struct settings *settings;
    struct loop *loop;
    uint64_t started_wall_ms;
    struct namesrv_list *namesrv; /* any thread may read it */
    struct mirror *mirror;
    struct notify *notify;
    struct audit *audit;
    struct plan_store *plans;
    struct logins *logins;
    struct server *server;
};

#endif
