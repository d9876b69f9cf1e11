// Clocks and sleeps.
#include <sys/times.h>

#include "check.h"

static void test_sleeps(clockid_t clock) {
    long start = read_ms(clock);
    CHECK(RAW(nanosleep, &MS(3), nullptr) == 0 && read_ms(clock) >= start + 3);
    CHECK(clock_nanosleep(clock, 0, &MS(3), nullptr) == 0 && read_ms(clock) >= start + 6);
    CHECK(clock_nanosleep(clock, TIMER_ABSTIME, &MS(start + 10), nullptr) == 0 && read_ms(clock) >= start + 10);
    CHECK(clock_nanosleep(clock, TIMER_ABSTIME, &MS(0), nullptr) == 0);
    CHECK(read_ms(clock) < start + HOUR_MS);
}

static void test_busy_wait(clockid_t clock) {
    struct timespec resolution;
    for (long end = read_ms(clock) + 2; read_ms(clock) < end;)
        continue;
    CHECK(clock_getres(clock, &resolution) == 0 && resolution.tv_sec == 0 && resolution.tv_nsec > 0);
}

static void sleep_longest() {
    nanosleep(&(struct timespec){LONG_MAX, 999999999}, nullptr);
    abort();
}

int main() {
    start_thread(sleep_longest);
    test_sleeps(CLOCK_MONOTONIC);
    test_sleeps(CLOCK_REALTIME);
    test_sleeps(CLOCK_BOOTTIME);
    for (clockid_t clock = CLOCK_REALTIME; clock <= CLOCK_BOOTTIME; clock++)
        test_busy_wait(clock);

    struct timeval now;
    time_t seconds = time(nullptr);
    CHECK(gettimeofday(&now, nullptr) == 0 && seconds > 1600000000 && now.tv_sec >= seconds);
    CHECK(read_ms(CLOCK_REALTIME) >= now.tv_sec * 1000 + now.tv_usec / 1000);
    struct tms used;
    clock_t ticks = times(&used);
    CHECK(nanosleep(&MS(30), nullptr) == 0 && times(&used) > ticks);
    struct rusage usage;
    CHECK(getrusage(RUSAGE_SELF, &usage) == 0 && (timerisset(&usage.ru_utime) || timerisset(&usage.ru_stime)));
    FAILS(clock_gettime(99, &MS(0)), EINVAL);
    FAILS(nanosleep(&MS(-1), nullptr), EINVAL);
}
