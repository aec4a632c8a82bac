/*
 * parking.h - messages that are not to be delivered at once: what asks for that, and the form in which they wait.
 *
 * A parked message lies in the queue of a topic that nobody consumes, and knows by two properties where it belongs
 * (RocketMQ's ScheduleMessageService and TimerMessageStore do the same):
 *
 *   DELAY=3               --> SCHEDULE_TOPIC_XXXX, queue 2   REAL_TOPIC=Orders REAL_QID=1
 *   TIMER_DELAY_SEC=90    --> rmq_sys_wheel_timer, queue 0   REAL_TOPIC=Orders REAL_QID=1 TIMER_OUT_MS=1700000090000
 *   TRAN_MSG=true         --> RMQ_SYS_TRANS_HALF_TOPIC, 0    REAL_TOPIC=Orders REAL_QID=1
 *
 * When it is due it is stored again in its own queue. DELAY and the others stay among its properties, for consumers to
 * see: a retry has the DELAY with which it came, a timer the time in TIMER_OUT_MS.
 */
#ifndef BROKER_FRONT_PARKING_H
#define BROKER_FRONT_PARKING_H

#include "broker/state/state.h"
#include "common/protocol/known_properties.h"

/* What messageDelayLevel says: "1s 5s 10s 30s 1m ...". Level 1 is ms[0]. */
struct delay_levels {
    uint32_t count;
    uint64_t ms[PARKING_LEVELS_MAX];
};
/* ERR_INVALID names the wrong one. */
int delay_levels_read(const char *text, struct delay_levels *out, struct err *err) MUSTCHECK;
/* Returns the levels of a setting that settings_group has checked, for free. An empty text has none. */
struct delay_levels *delay_levels_new(const char *text);

struct delay {
    uint64_t due_ms; /* wall clock; 0: deliver at once */
    uint32_t level;  /* 0: a timer */
};
/* Returns false if the message has no property that could delay it. */
static inline bool delay_is_named(const struct known_properties *properties)
{
    return known_has(properties, KNOWN_DELAY) || known_has(properties, KNOWN_TIMER_SECONDS) ||
           known_has(properties, KNOWN_TIMER_MS) || known_has(properties, KNOWN_TIMER_DELIVER_MS);
}
/* When the sender wants the message to be delivered. ERR_INVALID: a time that is no number, or too far away. */
int delay_read(const struct delay_levels *levels, int64_t timer_max_s,
               const struct known_properties *properties, uint64_t now_ms, struct delay *out,
               struct err *err) MUSTCHECK;
/* For a message that delay_read would deliver at once. Returns its time, which has passed, if it must be parked all the
 * same, because timers that are due no later may still wait. Otherwise it returns 0. */
uint64_t delay_overdue_ms(const struct state *state, const struct known_properties *properties,
                          uint64_t now_ms);
/* Returns true if the sender of a parked message asked for a duration, and false if for a point in time. */
bool delay_is_relative(const struct message *parked);
/* A level of this number, from 1 on; greater ones are the last. */
struct delay delay_of_level(const struct delay_levels *levels, uint32_t level, uint64_t now_ms);

/* Give the message the form in which it waits. `text` has MESSAGE_PROPERTIES_MAX bytes for its new properties, which
 * are {NULL,0} when they are too long. */
void park_message(struct message *m, const struct delay *delay, uint8_t *text);
/* The same for a transaction message that is not decided. `group`: of its producer. */
void park_half(struct message *m, struct str group, uint8_t *text);
/* And back: topic and queue are its own again. False: it was never parked. `topic` is lent by the properties. */
bool unpark_message(struct message *m);
/* For an unparked message that was imported. RocketMQ names the physical queue of a static topic in REAL_QID, so this
 * puts the logical one there and into m->queue_id. `text` has MESSAGE_PROPERTIES_MAX bytes. */
void name_logical_queue(struct message *m, const struct topic *t, uint8_t *text);
/* Its topic (NULL: gone) may have fewer queues than when the message was sent: choose one that consumers read.
 * The logical queue of a static topic becomes its open piece here, or else a queue of TOPIC_OUTBOX; there the message
 * needs REAL_TOPIC and REAL_QID. `term` is the current one. */
void fit_queue(struct message *m, const struct topic *t, dl_term_t term);

/* Its properties without what parking added: a committed transaction message has them so with RocketMQ, too. */
struct str properties_unparked(struct str properties, uint8_t *text);

/* `properties` without those whose names are in `drop` (NULL at its end), then `more`; {NULL,0} when that is over
 * MESSAGE_PROPERTIES_MAX. */
struct str properties_with(struct str properties, const char *const *drop, struct str more, uint8_t *text);

#endif
