/* appends.h - applies the changes and appends of a migration to the state of commands.h. */
#ifndef TESTS_UNIT_STATE_MIGRATION_APPENDS_H
#define TESTS_UNIT_STATE_MIGRATION_APPENDS_H

#include "tests/lib/migration_batch.h"
#include "tests/unit/broker/state/commands.h"

#define FIRST (UINT64_C(1) << 49)
#define BASE  (FIRST + (UINT64_C(1) << 44))

#define OP(what, name, ...) ((struct migration_op){.kind = MIGRATION_##what, .topic = STR(name), __VA_ARGS__})
#define ADD(...)            migration_batch_add(&batch, OP(__VA_ARGS__))
#define CHANGE(what, ...) \
    change((Ledgermq__Command__MigrationChange){.action = MIGRATION_DO_##what, __VA_ARGS__})
#define TEXT(literal) .text = {sizeof(literal) - 1, (uint8_t *)(literal)}
#define BEGIN()       CHANGE(BEGIN, TEXT("old"), .position = FIRST, .position_base = BASE)

static struct migration_batch batch;

static inline int32_t change(Ledgermq__Command__MigrationChange command)
{
    command.base.descriptor = &ledgermq__command__migration_change__descriptor;
    entry_pack(&e, CMD_MIGRATION_CHANGE, &command);
    return apply();
}

/* Applies the batch, which stays in `e`, and begins the next one. */
static inline const struct state_result *append(void)
{
    struct buf *body = migration_batch_pack(&batch);
    e.kind = CMD_MIGRATION_APPEND;
    e.len = body->len;
    memcpy(e.data, body->data, body->len);
    buf_unref(body);
    const struct state_result *result = rig_apply(&rig, &e);
    migration_batch_begin(&batch, rig.state);
    return result;
}

static inline void expect_refusal(const char *words)
{
    uint64_t before = state_digest(rig.state);
    const struct state_result *result = append();
    ck_assert_msg(result->code != 0 && strstr(result->remark, words), "\"%s\" lacks \"%s\"", result->remark,
                  words);
    ck_assert_uint_eq(state_digest(rig.state), before);
}

static inline void begin(void)
{
    ck_assert_int_eq(BEGIN(), 0);
    migration_batch_begin(&batch, rig.state);
}

#endif
