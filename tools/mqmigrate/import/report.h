/* report.h - durations and progress for people. */
#ifndef MQMIGRATE_IMPORT_REPORT_H
#define MQMIGRATE_IMPORT_REPORT_H

#include <stdint.h>

struct quantity {
    char text[40];
};
struct quantity report_duration(uint64_t ms);

struct progress_report {
    uint64_t printed_ms, printed_position;
};
/* Prints the share, the rate and the time left every few seconds, unless the position is close to the end. */
void report_progress(struct progress_report *report, uint64_t begin, uint64_t position, uint64_t end);

#endif
