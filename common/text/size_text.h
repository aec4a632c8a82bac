/* size_text.h - a number of bytes as people read it. Pure; any thread. */
#ifndef COMMON_TEXT_SIZE_TEXT_H
#define COMMON_TEXT_SIZE_TEXT_H

#include <stdint.h>

struct size_text {
    char text[16];
};

/* Returns a text such as "512 bytes" or "1.5 GiB". */
struct size_text size_text(uint64_t bytes);

#endif
