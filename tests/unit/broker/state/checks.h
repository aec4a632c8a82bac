/*
 * checks.h - applies any command to the state of commands.h, and checks what it has changed and whom it has told.
 */
#ifndef TESTS_UNIT_STATE_CHECKS_H
#define TESTS_UNIT_STATE_CHECKS_H

#include "tests/unit/broker/state/commands.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

/* Applies a command of this kind and type with the given fields, and no messages. Gives the result's code. */
#define APPLY(kind, Type, ...) apply_command(CMD_##kind, &(Ledgermq__Command__##Type){__VA_ARGS__})
/* Points to a protobuf message with the given fields. */
#define PROTO(Type, type, ...) (&(Ledgermq__Command__##Type){.base.descriptor = COMMAND(type), __VA_ARGS__})

/* Unlike ck_assert it records nothing when it passes, so it is cheap in loops. */
#define EXPECT(fact)    expect_at(fact, #fact, __FILE__, __LINE__)
#define EXPECT_OK(call) expect_code_at(call, 0, __FILE__, __LINE__)
/* The call gives this code, and leaves the state as it was. */
#define EXPECT_UNCHANGED(call, code)                                \
    (note_digest(), expect_code_at(call, code, __FILE__, __LINE__), \
     EXPECT(state_digest(rig.state) == noted_digest))
/* The call succeeds, and a replica that missed it would have another digest. */
#define EXPECT_CHANGED(call) (note_digest(), EXPECT_OK(call), EXPECT(state_digest(rig.state) != noted_digest))

static uint64_t noted_digest;

static inline void note_digest(void)
{
    noted_digest = state_digest(rig.state);
}

static inline void expect_at(bool holds, const char *fact, const char *file, int line)
{
    if (!holds)
        ck_abort_msg("%s:%d: %s does not hold", file, line, fact);
}

static inline void expect_code_at(int32_t code, int32_t wanted, const char *file, int line)
{
    if (code != wanted)
        ck_abort_msg("%s:%d: the code is %d, not %d (%s)", file, line, code, wanted, rig.state->remark);
}

static inline int32_t apply_command(uint32_t kind, void *command)
{
    ((ProtobufCMessage *)command)->descriptor = tables_command(kind)->body;
    if (state_command_carries(kind))
        entry_carry(&e, kind, command, "", 0, "");
    else
        entry_pack(&e, kind, command);
    return apply();
}

static inline void raise_level(uint32_t level)
{
    EXPECT_OK(APPLY(LEVEL, Level, .level = level));
}

/* Stores the message, and returns its position. */
static inline dl_pos_t store_message(struct message m)
{
    e.kind = CMD_MESSAGES;
    e.len = (uint32_t)message_size(&m);
    message_encode(&m, e.data);
    EXPECT_OK(apply());
    return rig.state->result.position;
}

static inline void fill_queue(const char *topic, int32_t queue_id, uint32_t count)
{
    while (count-- > 0)
        store_message((struct message){.topic = str_of(topic), .queue_id = queue_id, .store_ms = 1000});
}

/* The log first grows by a gap, because its newest part is always needed. */
static inline void forget_before(dl_pos_t position)
{
    rig.position += UINT64_C(1) << 30;
    e.kind = DL_KIND_NOOP;
    apply();
    EXPECT_OK(APPLY(LOG_FORGET, LogForget, .before = position));
}

/* Returns the level's limits for the test to lower. They hold until the next restart. */
static inline struct limits *own_limits(void)
{
    static struct limits limits;
    limits = *level_limits(state_level(rig.state));
    rig.state->limits = &limits;
    return &limits;
}

/* Returns a valid name of up to 511 characters. The next call overwrites it. */
static inline char *name_of_length(size_t len)
{
    static char name[512];
    memset(name, 'n', len);
    name[len] = '\0';
    return name;
}

/* Returns "n" and the number. The next call overwrites it. */
static inline char *numbered(uint32_t number)
{
    static char name[16];
    snprintf(name, sizeof name, "n%u", number);
    return name;
}

/* ---- what the state tells the front ---- */

static char events[1024];

/* Appends to `events`, as far as there is room. */
#define NOTE_EVENT(...) snprintf(events + strlen(events), sizeof events - strlen(events), __VA_ARGS__)
/* These are the events since the last check. */
#define EXPECT_EVENTS(text)             \
    do {                                \
        ck_assert_str_eq(events, text); \
        events[0] = '\0';               \
    } while (0)

static inline void note_arrival(void *arg, const struct topic *t, uint32_t queue_id, uint64_t max_offset)
{
    (void)arg;
    NOTE_EVENT("%.20s/%u:%u ", t->name, queue_id, (unsigned)max_offset);
}

/* From now on, each arrival is an event "topic/queue:end ". */
static inline void watch_arrivals(void)
{
    events[0] = '\0';
    state_on_arrival(rig.state, note_arrival, NULL);
}

/* Returns true if the statistics were told about the topic since the last call. The first call begins to watch. */
static inline bool has_traffic(const char *topic)
{
    bool found = false;
    state_watch_traffic(rig.state, 0);
    for (struct traffic row; state_take_traffic(rig.state, &row);)
        found = found || row.topic_uid == rig_uid(&rig, topic);
    return found;
}

#endif
