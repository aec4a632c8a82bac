/*
 * light_rig.h - a state with the parent topic "P" and the groups "g" and "h". In these helpers, a name that begins
 * with % is a plain light queue, and any other a lite topic of P.
 */
#ifndef TESTS_UNIT_STATE_LIGHT_RIG_H
#define TESTS_UNIT_STATE_LIGHT_RIG_H

#include "broker/state/light/private.h"
#include "tests/unit/broker/state/records.h"

#define PARENT   1u    /* the uid of P */
#define CLOCK_MS 3000u /* The state's clock after put_group. */

static inline void open_at_level(uint32_t level)
{
    setup();
    raise_level(level);
    EXPECT_OK(put_topic("P", 1, 1));
    EXPECT_OK(put_group("g"));
    EXPECT_OK(put_group("h"));
}

static inline void open_parent(void)
{
    open_at_level(LEVEL_READERS);
}

static inline struct light_name name_of(const char *name)
{
    return (struct light_name){name[0] == '%' ? 0 : PARENT, str_of(name)};
}

static inline struct light_queue *queue(const char *name)
{
    return light_find(rig.state, name_of(name));
}

static inline struct light_counts counts(void)
{
    return light_counts(rig.state);
}

static inline struct light_progress progress(const char *name, const char *group)
{
    return light_progress(rig.state, queue(name), str_of(group));
}

/* Stores a message with SYS_DISPATCH, and returns its position. */
static inline dl_pos_t dispatch(const char *topic, const char *properties, uint64_t store_ms)
{
    return store_message((struct message){.topic = str_of(topic),
                                          .sys_flag = SYS_DISPATCH,
                                          .properties = str_of(properties),
                                          .store_ms = store_ms});
}

/* Appends messages. The one at offset n is stored at 100 + 10 n ms. */
static inline void fill(const char *name, uint32_t count)
{
    char properties[128];
    snprintf(properties, sizeof properties, "%s\1%.64s\2", name[0] == '%' ? PROP_DISPATCH : PROP_LITE_TOPIC,
             name);
    while (count-- > 0)
        dispatch("P", properties, 100 + 10 * light_end(queue(name)));
}

static inline int32_t seek(char *name, char *group, enum light_origin origin, uint64_t value)
{
    return APPLY(LIGHT_OFFSET, LightOffset, .group = group, .topic_uid = name_of(name).topic_uid,
                 .name = name, .seek = PROTO(LightSeek, light_seek, .origin = origin, .value = value));
}

static inline int32_t sweep(char *name, uint64_t idle_before_ms)
{
    Ledgermq__Command__LightSwept *one = PROTO(LightSwept, light_swept, .topic_uid = name_of(name).topic_uid,
                                               .name = name, .idle_before_ms = idle_before_ms);
    return APPLY(LIGHT_SWEEP, LightSweep, .queues = &one, .n_queues = 1);
}

static inline void note_change(void *arg, struct light_name name, struct str group)
{
    (void)arg;
    NOTE_EVENT("%.*s/%.*s ", (int)name.name.len, name.name.p, (int)group.len, group.p);
}

static inline void note_displaced(void *arg, const struct lite_client *client, struct str lite_topic)
{
    (void)arg;
    NOTE_EVENT("%s-loses-%.*s ", client->name, (int)lite_topic.len, lite_topic.p);
}

/* Until the next restart, each change is an event "queue/group ", and each displacement "client-loses-queue ". */
static inline void watch(void)
{
    events[0] = '\0';
    light_watch(rig.state, (struct light_watcher){.on_change = note_change, .on_displaced = note_displaced});
}

#endif
