/* resolve.c - see resolve.h. */
#include "common/net/resolve.h"

#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/thread.h"

#define LOOKUPS_MAX 256u  /* names that one resolver looks up at a time */
#define ASKERS_MAX  4096u /* of one look-up */

struct asker {
    uint64_t key;
    uint16_t port;
};

struct lookup {
    LIST_ENTRY(lookup) link; /* loop thread, as the next two */
    struct asker *askers;
    uint32_t asker_count;
    struct resolver *resolver; /* NULL: it is gone, and the look-up's thread frees this. Under `handover` */
    bool posted;               /* its thread has handed it to the loop. Under `handover` */
    int gai_rc;
    union addr addr;
    char host[RESOLVE_HOST_MAX];
};

struct resolver {
    struct loop *loop;
    resolve_fn fn;
    void *arg;
    LIST_HEAD(, lookup) lookups; /* not answered yet */
    uint32_t lookup_count;
};

/* Not in the resolver, because a look-up may outlive that. */
static pthread_mutex_t handover = PTHREAD_MUTEX_INITIALIZER;

static void set_port(union addr *a, uint16_t port)
{
    if (a->any.sa_family == AF_INET6)
        a->v6.sin6_port = htons(port);
    else
        a->v4.sin_port = htons(port);
}

/* Returns what getaddrinfo has returned. */
static int look_up(const char *host, union addr *out)
{
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *list = NULL;
    int gai_rc = getaddrinfo(host, NULL, &hints, &list);
    if (gai_rc != 0) {
        hints.ai_family = AF_INET6;
        gai_rc = getaddrinfo(host, NULL, &hints, &list);
    }
    if (gai_rc != 0)
        return gai_rc;
    memcpy(out, list->ai_addr, list->ai_addrlen);
    freeaddrinfo(list);
    return 0;
}

static int not_found(const char *host, int gai_rc)
{
    LOG_WARN_EVERY(10000, "name not resolved", "host=%s cause=\"%s\"", host, gai_strerror(gai_rc));
    return ERR_NOT_FOUND;
}

int resolve_now(const char *host, uint16_t port, union addr *out)
{
    int gai_rc = look_up(host, out);
    if (gai_rc != 0)
        return not_found(host, gai_rc);
    set_port(out, port);
    return 0;
}

static void lookup_free(struct lookup *l)
{
    free(l->askers);
    free(l);
}

static void lookup_done(void *arg)
{
    struct lookup *l = arg;
    struct resolver *r = l->resolver;
    int rc = l->gai_rc == 0 ? 0 : not_found(l->host, l->gai_rc);
    LIST_REMOVE(l, link);
    r->lookup_count--;
    for (uint32_t i = 0; i < l->asker_count; i++) {
        set_port(&l->addr, l->askers[i].port);
        r->fn(r->arg, l->askers[i].key, rc, &l->addr);
    }
    lookup_free(l);
}

static void *lookup_main(void *arg)
{
    struct lookup *l = arg;
    pthread_setname_np(pthread_self(), "resolve");
    l->gai_rc = look_up(l->host, &l->addr);
    pthread_mutex_lock(&handover);
    l->posted = true;
    if (l->resolver)
        loop_post(l->resolver->loop, lookup_done, l);
    else
        lookup_free(l);
    pthread_mutex_unlock(&handover);
    return NULL;
}

struct resolver *resolver_new(struct loop *loop, resolve_fn fn, void *arg)
{
    struct resolver *r = mem_new(1, sizeof *r);
    r->loop = loop;
    r->fn = fn;
    r->arg = arg;
    LIST_INIT(&r->lookups);
    return r;
}

void resolver_free(struct resolver *r)
{
    if (!r)
        return;
    pthread_mutex_lock(&handover);
    while (!LIST_EMPTY(&r->lookups)) {
        struct lookup *l = LIST_FIRST(&r->lookups);
        LIST_REMOVE(l, link);
        if (l->posted)
            lookup_free(l);
        else
            l->resolver = NULL;
    }
    pthread_mutex_unlock(&handover);
    free(r);
}

/* The one that is under way, or a new one. NULL: too many are. */
static struct lookup *lookup_of(struct resolver *r, const char *host)
{
    struct lookup *l;
    LIST_FOREACH(l, &r->lookups, link) {
        if (strcmp(l->host, host) == 0)
            return l;
    }
    if (r->lookup_count == LOOKUPS_MAX)
        return NULL;
    l = mem_new(1, sizeof *l);
    l->resolver = r;
    ENSURE(str_copy(str_of(host), l->host, sizeof l->host));
    pthread_t thread;
    if (thread_start(&thread, lookup_main, l) != 0) {
        free(l);
        return NULL;
    }
    pthread_detach(thread);
    LIST_INSERT_HEAD(&r->lookups, l, link);
    r->lookup_count++;
    return l;
}

int resolve_ask(struct resolver *r, const char *host, uint16_t port, uint64_t key)
{
    if (strlen(host) >= RESOLVE_HOST_MAX)
        return ERR_INVALID;
    struct lookup *l = lookup_of(r, host);
    if (!l || l->asker_count == ASKERS_MAX)
        return ERR_BUSY;
    l->askers = mem_resize(l->askers, l->asker_count + 1, sizeof *l->askers);
    l->askers[l->asker_count++] = (struct asker){key, port};
    return 0;
}
