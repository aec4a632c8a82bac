/* mqperf_time.c - when a run is over: its seconds have passed, or somebody wants to see the figures now. */
#include <signal.h>

#include "common/base/clock.h"
#include "tools/mqperf/mqperf.h"

static volatile sig_atomic_t interrupted;

static void on_signal(int number)
{
    (void)number;
    interrupted = 1;
}

void time_ends_on_signals(void)
{
    struct sigaction once = {.sa_handler = on_signal, .sa_flags = (int)SA_RESETHAND};
    ENSURE(sigaction(SIGINT, &once, NULL) == 0);
    ENSURE(sigaction(SIGTERM, &once, NULL) == 0);
}

bool time_is_interrupted(void)
{
    return interrupted != 0;
}

bool time_is_over(const struct perf_options *o, const struct figures *f)
{
    return time_is_interrupted() || clock_mono_us() >= f->begin_us + o->duration_s * 1000000ull;
}
