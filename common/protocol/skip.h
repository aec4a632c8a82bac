/* skip.h - how a broker makes libledgermq drop one pulled message that an operator has skipped. */
#ifndef COMMON_PROTOCOL_SKIP_H
#define COMMON_PROTOCOL_SKIP_H

/* A consumer that obeys the two fields below has this property in its ConsumerRunningInfo. */
#define RUNNING_DROPS_SKIPPED "dropsSkipped"
/* A request 220 with these fields has no offsets. They name the message, whose queue may be a static one's piece. */
#define FIELD_SKIPPED_POSITION "lmqSkippedPosition"
#define FIELD_SKIPPED_STORE_MS "lmqSkippedStoreTime"

#endif
