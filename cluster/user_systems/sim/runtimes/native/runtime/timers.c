// Alarms, POSIX timers, and the timers behind a timerfd. A POSIX timer's ID is its slot.
#include "runtime.h"

Timer *create_timer(TimerKind kind, int clock) {
    int slot = 0;
    while (slot < TIMERS_MAX && node->timers[slot].kind != TIMER_FREE)
        slot++;
    if (slot == TIMERS_MAX) refuse("more than %ld timers", (long)TIMERS_MAX);
    node->timer_slots = MAX(node->timer_slots, slot + 1);
    Timer *timer = &node->timers[slot];
    *timer = (Timer){.kind = kind, .clock = clock, .deadline = NEVER, .signal = SIGALRM, .value.sival_int = slot};
    if (kind != TIMER_FILE) timer->process = current_process();
    return timer;
}

void remove_timers(const Process *process, TimerKind kind) {
    EACH_TIMER (timer) {
        if (timer->process == process && timer->kind == kind) timer->kind = TIMER_FREE;
    }
}

static void expire(Timer *timer) {
    long count = timer->interval ? 1 + (node->now - timer->deadline) / timer->interval : 1;  // several after a pause
    timer->expirations += count;
    timer->deadline = timer->interval ? timer->deadline + count * timer->interval : NEVER;
    if (timer->kind == TIMER_FILE) {
        wake_io_waiters();
    } else if (timer->kind == TIMER_ALARM) {
        send_signal(timer->process, nullptr, describe_signal(SIGALRM, SI_KERNEL, nullptr));
    } else {
        siginfo_t info = describe_signal(timer->signal, SI_TIMER, nullptr);
        info.si_timerid = timer - node->timers;
        info.si_value = timer->value;
        Thread *thread = find_thread(timer->thread_id);
        if (thread || !timer->thread_id) send_signal(timer->process, thread, info);
    }
}

// Fire the timers that are due, and return the next deadline.
Nanos expire_timers() {
    Nanos next = NEVER;
    EACH_TIMER (timer) {
        if (timer->kind == TIMER_FREE) continue;
        if (timer->deadline <= node->now) expire(timer);
        // Until the program takes an expiration, later ones only add to a count, and need no turn of their own.
        bool is_only_counting = timer->expirations && (timer->kind == TIMER_FILE || !timer->signal);
        if (!is_only_counting) next = MIN(next, timer->deadline);
    }
    return next;
}

// Zero would mean that the timer is off, also after rounding to microseconds.
static Nanos find_remaining(const Timer *timer) {
    return timer->deadline == NEVER ? 0 : MAX(MICROSECOND, time_until(timer->deadline));
}

long get_timer(const Timer *timer, struct itimerspec *value) {
    if (!timer) return -EINVAL;
    node->thread->poll_count++;
    *value = (struct itimerspec){to_timespec(timer->interval), to_timespec(find_remaining(timer))};
    return 0;
}

long set_timer(Timer *timer, int flags, const struct itimerspec *value, struct itimerspec *old_value) {
    struct itimerspec wanted = *value;  // the two can be the same
    if (!timer || !is_valid_time(&wanted.it_value) || !is_valid_time(&wanted.it_interval)) return -EINVAL;
    if (old_value) get_timer(timer, old_value);
    timer->expirations = 0;
    timer->is_deadline_a_date = (flags & TIMER_ABSTIME) && is_wall_clock(timer->clock);
    timer->interval = from_timespec(&wanted.it_interval);
    if (!from_timespec(&wanted.it_value)) {
        timer->deadline = NEVER;
    } else if (flags & TIMER_ABSTIME) {
        timer->deadline = deadline_at(timer->clock, &wanted.it_value);
    } else {
        timer->deadline = deadline_after(&wanted.it_value);
    }
    return 0;
}

static Timer *find_alarm() {
    EACH_TIMER (timer) {
        if (timer->kind == TIMER_ALARM && timer->process == current_process()) return timer;
    }
    return create_timer(TIMER_ALARM, CLOCK_MONOTONIC);
}

static void set_alarm(Nanos delay, Nanos interval) {
    Timer *timer = find_alarm();
    timer->deadline = delay ? node->now + delay : NEVER;
    timer->interval = delay ? interval : 0;
}

long emulate_alarm(unsigned seconds) {
    Nanos remaining = find_remaining(find_alarm());
    set_alarm(seconds * SECOND, 0);
    return remaining ? MAX(1, (remaining + SECOND / 2) / SECOND) : 0;
}

long emulate_getitimer(int which, struct itimerval *value) {
    node->thread->poll_count++;
    const Timer *timer = find_alarm();
    memset(value, 0, sizeof *value);
    if (which == ITIMER_REAL)
        *value = (struct itimerval){to_timeval(timer->interval), to_timeval(find_remaining(timer))};
    return 0;
}

long emulate_setitimer(int which, const struct itimerval *value, struct itimerval *old_value) {
    Nanos delay = value ? from_timeval(&value->it_value) : 0;
    Nanos interval = value ? from_timeval(&value->it_interval) : 0;
    if (which < ITIMER_REAL || which > ITIMER_PROF || delay < 0 || interval < 0) return -EINVAL;
    if (which != ITIMER_REAL && delay) refuse("a timer on CPU time");
    if (old_value) emulate_getitimer(which, old_value);
    if (which == ITIMER_REAL) set_alarm(delay, interval);
    return 0;
}

static Timer *find_posix_timer(int id) {
    if (id < 0 || id >= TIMERS_MAX) return nullptr;
    Timer *timer = &node->timers[id];
    return timer->kind == TIMER_POSIX && timer->process == current_process() ? timer : nullptr;
}

// Return how many further expirations the signal that is being delivered stands for.
int take_overruns(int id) {
    Timer *timer = find_posix_timer(id);
    if (!timer) return 0;
    timer->overruns = MAX(1, timer->expirations) - 1;
    timer->expirations = 0;
    return timer->overruns;
}

long emulate_timer_create(int clock, const struct sigevent *event, int *id) {
    if (is_cpu_clock(clock)) refuse("a timer on CPU time");
    if (clock > CLOCK_TAI) return -EINVAL;
    Timer *timer = create_timer(TIMER_POSIX, clock);
    if (event) {
        timer->signal = event->sigev_notify == SIGEV_NONE ? 0 : event->sigev_signo;
        timer->value = event->sigev_value;
        // The thread's ID is in a union with the function, under a name that depends on the C library.
        if (event->sigev_notify == SIGEV_THREAD_ID)
            memcpy(&timer->thread_id, &event->sigev_notify_function, sizeof(int));
    }
    *id = timer - node->timers;
    return 0;
}

long emulate_timer_settime(int id, int flags, const struct itimerspec *value, struct itimerspec *old_value) {
    return set_timer(find_posix_timer(id), flags, value, old_value);
}

long emulate_timer_gettime(int id, struct itimerspec *value) {
    return get_timer(find_posix_timer(id), value);
}

long emulate_timer_getoverrun(int id) {
    const Timer *timer = find_posix_timer(id);
    return timer ? timer->overruns : -EINVAL;
}

long emulate_timer_delete(int id) {
    Timer *timer = find_posix_timer(id);
    if (!timer) return -EINVAL;
    timer->kind = TIMER_FREE;
    return 0;
}
