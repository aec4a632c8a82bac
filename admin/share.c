/* share.c - sends CATALOGUE_SHARE, in as many requests as its limits demand. */
#include "admin/share.h"

#include "common/base/mem.h"
#include "common/json/json_put.h"

#define BODY_MAX_BYTES (15u << 20)
#define FIELDS_AT_ONCE 10000u /* The broker limits the JSON values of a request. */

static char *join(const char *prefix, struct str name)
{
    char *text = mem_new(strlen(prefix) + name.len + 1, 1);
    memcpy(stpcpy(text, prefix), name.p ? name.p : "", name.len);
    return text;
}

void share_names_add(struct share_names *names, const char *prefix, struct str name)
{
    char *text = join(prefix, name);
    if (share_names_has(names, text)) {
        free(text);
        return;
    }
    names->at = mem_grow(names->at, names->count, &names->cap, sizeof *names->at);
    names->at[names->count++] = text;
}

void share_names_copy(struct share_names *to, const struct share_names *from)
{
    share_names_clear(to);
    *to = (struct share_names){mem_new(from->count, sizeof *to->at), from->count, from->count};
    for (uint32_t i = 0; i < from->count; i++)
        to->at[i] = mem_copy(from->at[i], strlen(from->at[i]));
}

bool share_names_has(const struct share_names *names, const char *name)
{
    for (uint32_t i = 0; i < names->count; i++)
        if (strcmp(names->at[i], name) == 0)
            return true;
    return false;
}

void share_names_append(struct share_names *names, struct str name)
{
    names->at = mem_grow(names->at, names->count, &names->cap, sizeof *names->at);
    names->at[names->count++] = mem_copy(name.p, name.len);
}

static int compare_names(const void *x, const void *y)
{
    return strcmp(*(char *const *)x, *(char *const *)y);
}

void share_names_sort(struct share_names *names)
{
    if (names->count == 0)
        return;
    qsort(names->at, names->count, sizeof *names->at, compare_names);
    uint32_t kept = 1;
    for (uint32_t i = 1; i < names->count; i++) {
        if (strcmp(names->at[kept - 1], names->at[i]) == 0)
            free(names->at[i]);
        else
            names->at[kept++] = names->at[i];
    }
    names->count = kept;
}

void share_names_clear(struct share_names *names)
{
    for (uint32_t i = 0; i < names->count; i++)
        free(names->at[i]);
    free(names->at);
    *names = (struct share_names){0};
}

static void write_object(struct jw *w, const struct share_object *object)
{
    char *name = join(object->prefix, str_of(object->name));
    jw_object(w);
    jw_put_cstr(w, "name", name);
    jw_put_array(w, "fields");
    for (uint32_t i = 0; i < object->fields.count; i++)
        jw_cstr(w, object->fields.at[i]);
    jw_end_array(w);
    jw_end_object(w);
    free(name);
}

/* Returns how many of the objects the request takes. It either deletes all of them or none. */
static uint32_t write_body(struct bld *body, const struct share_object *objects, uint32_t count)
{
    bool deletes = objects->fields.count == 0;
    uint32_t taken = 0, fields = 0;
    struct jw w = jw_of(body);
    jw_object(&w);
    jw_put_array(&w, "objects");
    while (taken < count && taken < CATALOGUE_SHARE_MAX && fields < FIELDS_AT_ONCE &&
           deletes == (objects[taken].fields.count == 0)) {
        fields += objects[taken].fields.count;
        write_object(&w, &objects[taken++]);
    }
    jw_end_array(&w);
    jw_put_bool(&w, "delete", deletes);
    jw_end_object(&w);
    ENSURE(taken > 0);
    return taken;
}

static int send_body(struct site site, const struct route_broker *source, struct str body,
                     struct share_names *following, struct err *err)
{
    struct answer answer;
    struct json_doc *doc = NULL;
    struct remoting_out q = request_of(CATALOGUE_SHARE);
    asker_wait_for(site.asker, CATALOGUE_WAIT_MS);
    int rc = site_ask_group(site, source, &q, body, &answer, err);
    asker_wait_for(site.asker, ASK_TIMEOUT_MS);
    rc = rc != 0 ? rc : site_parse(&answer, &doc, err);
    for (const struct json *name = site_first(doc, "following"); name && following; name = name->next)
        share_names_add(following, "", json_str(name));
    json_free(doc);
    return rc;
}

int share_send(struct site site, const struct route_broker *source, const struct share_object *objects,
               uint32_t count, struct share_names *following, struct err *err)
{
    int rc = 0;
    for (uint32_t at = 0; at < count && rc == 0;) {
        struct bld body = bld_of(BODY_MAX_BYTES);
        at += write_body(&body, objects + at, count - at);
        rc = body.full ? err_set(err, ERR_TOO_LARGE, "the change names too many fields: do it in parts")
                       : send_body(site, source, buf_str(body.b), following, err);
        bld_drop(&body);
    }
    return rc;
}
