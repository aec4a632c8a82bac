/* reader_action.h - what one change of CMD_READERS_CHANGE does to a reader (readers.h) or a claim (claim_marks.h). */
#ifndef BROKER_STATE_READERS_READER_ACTION_H
#define BROKER_STATE_READERS_READER_ACTION_H

/* The values of ReaderChange.action in proto/command.proto. */
enum reader_action {
    READER_SEEN, /* From LEVEL_OWED, time_ms says when a new reader subscribed. A follower sends its age there. */
    READER_DROP,
    /* These are an operator's, and leave release marks. */
    READER_RELEASE_TOPIC,    /* It drops the group's rows on the topic and on all its lite topics. */
    READER_RELEASE_WILDCARD, /* The same for a group that consumes all lite topics. */
    READER_RELEASE,          /* It drops one row. */
    /* From LEVEL_CATALOGUE: a member has read the topic on another broker group, so all queues here are new to it. */
    READER_INTRODUCED,
    /* From LEVEL_OWED. This one is an operator's, has no group, and sets the topic's release mark. */
    READER_RELEASE_KEPT,
    /* These change only the marks of claim_marks.h. */
    READER_RETURNED,  /* The group has been seen, on this topic unless its uid is 0. */
    READER_IDLE,      /* It has run without the topic for time_ms more. */
    READER_LEFT,      /* It has left the topic, if it has been idle for time_ms. */
    READER_BEHIND,    /* The review has found it absent, and behind the beginning of a queue. */
    READER_INHERITED, /* It is about to be introduced by a broker group at which it is not owed. */
    READER_REVIEWED,  /* The review is over. */
    READER_ABSENT,    /* The new group is a trial group, if it was last seen at time_ms. */
    READER_UNMARKED,  /* The mark on the whole group goes. */
    /* These two change only a reader's start (reader_start.h). */
    READER_EARLIER, /* It subscribed at time_ms already. The row is made if it is missing. */
    READER_SHARED,  /* The other broker groups know the start, and have no earlier one. */
};

#endif
