/* elapsed.c - reads the monotonic clock. Tests link their own version, so that days pass and no timeout fires. */
#include "broker/storage/retention/elapsed.h"

#include "common/base/clock.h"

uint64_t elapsed_now_ms(void)
{
    return clock_mono_ms();
}
