// Virtual clocks and sleeps. A deadline is a value of `node->now`.
#include "runtime.h"

// Programs pass the largest time for "forever". Later times than this, in the year 2096, could overflow a sum.
constexpr long SECONDS_MAX = 4'000'000'000;

bool is_valid_time(const struct timespec *time) {
    return !time || (time->tv_sec >= 0 && time->tv_nsec >= 0 && time->tv_nsec < SECOND);
}

Nanos from_timespec(const struct timespec *time) {
    return MIN(time->tv_sec, SECONDS_MAX) * SECOND + time->tv_nsec;
}

struct timespec to_timespec(Nanos time) {
    return (struct timespec){time / SECOND, time % SECOND};
}

Nanos from_timeval(const struct timeval *time) {
    return MIN(time->tv_sec, SECONDS_MAX) * SECOND + time->tv_usec * MICROSECOND;
}

struct timeval to_timeval(Nanos time) {
    return (struct timeval){time / SECOND, time % SECOND / MICROSECOND};
}

bool is_cpu_clock(int clock) {
    return clock < 0 || clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID;
}

bool is_wall_clock(int clock) {
    return clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE || clock == CLOCK_REALTIME_ALARM ||
           clock == CLOCK_TAI;
}

// Return what a clock shows at virtual time 0.
static Nanos find_origin(int clock) {
    return is_wall_clock(clock) ? settings->epoch + node->skew : settings->uptime;
}

// Set the wall clock's offset. As with clock_settime, a wait until a date gets longer or shorter.
void step_wall_clock(Nanos skew) {
    EACH_THREAD (thread) {
        if (thread->is_deadline_a_date && thread->deadline != NEVER) thread->deadline -= skew - node->skew;
    }
    EACH_TIMER (timer) {
        if (timer->is_deadline_a_date && timer->deadline != NEVER) timer->deadline -= skew - node->skew;
    }
    node->skew = skew;
}

Nanos deadline_after(const struct timespec *duration) {
    return duration ? node->now + from_timespec(duration) : NEVER;
}

Nanos deadline_at(int clock, const struct timespec *time) {
    return time ? from_timespec(time) - find_origin(clock) : NEVER;
}

Nanos time_until(Nanos deadline) {
    return MAX(0, deadline - node->now);
}

Nanos read_clock(int clock) {
    // A JVM reads the clock thousands of times as it starts, which must not put it ahead of the other nodes.
    node->now += node->has_ticked ? settings->clock_read : 1;
    count_queries(1);
    // Computation takes no virtual time, but a loop that watches its CPU time must end. So polling uses some.
    current_process()->cpu_time += settings->clock_read;
    return is_cpu_clock(clock) ? current_process()->cpu_time : find_origin(clock) + node->now;
}

long emulate_clock_gettime(int clock, struct timespec *time) {
    if (clock > CLOCK_TAI) return -EINVAL;
    maybe_stall();
    *time = to_timespec(read_clock(clock));
    return 0;
}

long emulate_clock_getres(int clock, struct timespec *resolution) {
    if (clock > CLOCK_TAI) return -EINVAL;
    if (resolution) *resolution = to_timespec(1);
    return 0;
}

long emulate_gettimeofday(struct timeval *time, struct timezone *zone) {
    if (time) *time = to_timeval(read_clock(CLOCK_REALTIME));
    if (zone) memset(zone, 0, sizeof *zone);
    return 0;
}

long emulate_time(time_t *result) {
    time_t seconds = read_clock(CLOCK_REALTIME) / SECOND;
    if (result) *result = seconds;
    return seconds;
}

long emulate_times(struct tms *times) {
    if (times) *times = (struct tms){.tms_utime = read_clock(CLOCK_PROCESS_CPUTIME_ID) / CLOCK_TICK};
    return read_clock(CLOCK_MONOTONIC) / CLOCK_TICK;
}

long emulate_getrusage(int who, struct rusage *usage) {
    memset(usage, 0, RUSAGE_BYTES);
    if (who != RUSAGE_CHILDREN) usage->ru_utime = to_timeval(read_clock(CLOCK_PROCESS_CPUTIME_ID));
    return 0;
}

long emulate_clock_nanosleep(int clock, int flags, const struct timespec *time, struct timespec *remaining) {
    if (!time) return -EFAULT;
    if (clock > CLOCK_TAI || !is_valid_time(time)) return -EINVAL;
    if (is_cpu_clock(clock)) refuse("a timer on CPU time");
    bool is_absolute = flags & TIMER_ABSTIME;
    Nanos deadline = is_absolute ? deadline_at(clock, time) : deadline_after(time);
    node->thread->is_deadline_a_date = is_absolute && is_wall_clock(clock);
    if (block(AWAITS_TIME, deadline) != -EINTR) return 0;
    if (remaining && !is_absolute) *remaining = to_timespec(time_until(deadline));
    return -EINTR;
}

long emulate_nanosleep(const struct timespec *duration, struct timespec *remaining) {
    return emulate_clock_nanosleep(CLOCK_MONOTONIC, 0, duration, remaining);
}
