/*
 * retirement.h - the phases in which a broker group leaves its cluster. The group stores its phase, and a tool moves it
 * on (admin/scaling/retire.h).
 *
 *   active --> moving --> closed --> retired
 *      ^          '----------'----------'--> cancelling --> active
 */
#ifndef COMMON_RETIREMENT_H
#define COMMON_RETIREMENT_H

#include "common/base/buf.h"

/* The replicated setting whose value begins with the name of the phase. */
#define RETIREMENT_SETTING "retirement"
/* A topic with this attribute takes no sends, and keeps its route. The value is the broker group that retires. */
#define ATTR_PAUSED_FOR "paused.for"
/* In the refusal of such a send, right after the topic's name. Spools look for it. */
#define REMARK_PAUSED " is paused while"
/* A send with this field passes the pause. Spools set it for older records that cannot choose their queue again. */
#define FIELD_BEFORE_PAUSE "lmqBeforePause"
/* In a group's answer to ABSENT_BROKERS about itself and a topic: that topic is read-only there. */
#define FIELD_CLOSED_TOPIC "closedTopic"

enum retirement_phase {
    RETIREMENT_ACTIVE,
    RETIREMENT_MOVING,     /* The group gets no new topics or static queues. */
    RETIREMENT_CLOSED,     /* Besides, it takes no sends. */
    RETIREMENT_RETIRED,    /* It may be stopped. */
    RETIREMENT_CANCELLING, /* It takes sends again, but some topics are still paused. */
    RETIREMENT_PHASES
};

static inline const char *retirement_phase_name(enum retirement_phase phase)
{
    static const char *const names[] = {"active", "moving", "closed", "retired", "cancelling"};
    return names[phase];
}

/* Returns RETIREMENT_PHASES for any other text. */
static inline enum retirement_phase retirement_phase_named(struct str name)
{
    enum retirement_phase phase = RETIREMENT_ACTIVE;
    while (phase < RETIREMENT_PHASES && !str_is(name, retirement_phase_name(phase)))
        phase++;
    return phase;
}

static inline bool retirement_is_closed(enum retirement_phase phase)
{
    return phase == RETIREMENT_CLOSED || phase == RETIREMENT_RETIRED;
}

#endif
