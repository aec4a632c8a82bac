/* reserve_spelling.h - lets tools take any duration for the topic attribute reserve.time. Pure; any thread. */
#ifndef ADMIN_PLANS_RESERVE_SPELLING_H
#define ADMIN_PLANS_RESERVE_SPELLING_H

#include "common/base/bytes.h"

#define RESERVE_TEXT_SIZE 24u

/* Returns a duration such as "7days" in a form that brokers read, which it writes to `text`. Any other value is
 * returned as it is. */
struct str reserve_time_spell(struct str value, char text[RESERVE_TEXT_SIZE]);

#endif
