/* session.c - an event loop with the credentials and connections of one side. */
#include "tools/mqmigrate/base/session.h"

void session_open(struct session *s, struct credentials *credentials)
{
    s->loop = loop_new();
    credentials_attach(credentials, s->loop);
    s->site = (struct site){.asker = asker_new(s->loop)};
}

void session_close(struct session *s)
{
    asker_free(s->site.asker);
    loop_free(s->loop);
}
