/*
 * fuzz_definitions.c - any bytes as a file of definitions. An error names the file. Brokers take the names and
 * attributes of a file that is accepted, applying it twice changes nothing, and neither does applying its export.
 */
#include "admin/plans/groups.h"
#include "admin/plans/topics.h"
#include "broker/pipeline/config/attributes.h"
#include "broker/pipeline/config/group_attributes.h"
#include "broker/state/base/names.h"
#include "common/base/mem.h"
#include "tools/mqadmin/definitions/compare.h"
#include "tools/mqadmin/definitions/yaml_export.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct plan *new_cluster(void)
{
    struct plan *p = mem_new(1, sizeof *p);
    p->context.steps_max = UINT32_MAX;
    p->cluster = mem_new(1, sizeof *p->cluster + 2 * sizeof *p->cluster->brokers);
    p->cluster->broker_count = 2;
    p->cluster->brokers[0].name[0] = 'a';
    p->cluster->brokers[1].name[0] = 'b';
    return p;
}

static void check_as_broker(const struct step *s)
{
    struct json_doc *doc = value_parse(s->after);
    const struct json *attributes = json_get(json_root(doc), "attributes");
    char stored[ATTRIBUTES_JSON_SIZE];
    struct err err;
    if (s->kind == &topic_kind)
        ENSURE(topic_name_ok(str_of(s->topic)) &&
               attributes_change("{}", STR(""), attributes, stored, &err) == 0);
    if (s->kind == &group_kind)
        ENSURE(group_name_ok(str_of(s->group)) && group_attributes_check(json_root(doc), NULL, &err) == 0);
    json_free(doc);
}

/* Returns the number of changes, or -1 if the file is refused. */
static int apply(struct plan *p, struct str text)
{
    struct comparison c = {.plan = p, .prunes = true};
    struct err err;
    int rc = file_parse("f.yaml", text, FILE_FOR_APPLY, &c.file, &err), changes = 0;
    if (rc == 0) {
        uint32_t sorted = p->count;
        steps_add_missing(p, sorted, &c.file, false);
        steps_add_missing(p, sorted, &c.file, true);
        steps_sort(p);
        rc = compare_all(&c, &err);
    }
    ENSURE(rc == 0 || str_starts(str_of(err.text), "f.yaml:"));
    for (uint32_t i = 0; i < p->count && rc == 0; i++) {
        changes += compare_differs(&p->steps[i]);
        check_as_broker(&p->steps[i]);
        value_set(&p->steps[i].before, p->steps[i].after);
    }
    plan_keep(p, step_has_before);
    share_names_clear(&c.spared);
    file_release(&c.file);
    return rc == 0 ? changes : -1;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str text = {(const char *)data, size};
    struct bld out = bld_of(PLAN_TEXT_MAX_BYTES);
    struct plan *p = new_cluster();
    if (apply(p, text) >= 0) {
        ENSURE(apply(p, text) == 0);
        yaml_export(p, SECTIONS, &out);
        ENSURE(out.full || apply(p, value_text(&out)) == 0);
    }
    plan_free(p);
    struct definitions_file file;
    struct jw w = jw_of(&out);
    struct err err;
    if (file_parse("f.json", text, FILE_FOR_IMPORT, &file, &err) == 0)
        file_write_json(&file, &w);
    file_release(&file);
    bld_drop(&out);
    return 0;
}
