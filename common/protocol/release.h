/*
 * release.h - the names of the two numbers by which a request says what program has sent it. Pure; any thread.
 */
#ifndef COMMON_RELEASE_H
#define COMMON_RELEASE_H

#include <stdint.h>

#define RELEASE_NAME_SIZE 32u

/* "JAVA", "GO", ...; "OTHER" for a number that RocketMQ does not have. */
const char *release_language(int32_t language);
/* "V4_9_8", or the number itself when it is of no release from 4.0.0 to 5.9.9. Returns `text`. */
const char *release_name(int64_t version, char text[RELEASE_NAME_SIZE]);

#endif
