// poll, select and epoll. The kernel checks the descriptors without waiting, and the thread waits in virtual time.
#include "runtime.h"

static Nanos deadline_after_ms(int timeout_ms) {
    return timeout_ms < 0 ? NEVER : node->now + timeout_ms * MILLISECOND;
}

// Repeat `check` until it finds a ready descriptor. After a pause of the node, that counts for more than the timeout.
static long await_ready(long (*check)(const Call *), Call call, Nanos deadline) {
    node->thread->poll_count++;  // a loop can also spin on a descriptor that is always ready
    for (long error = 0;; error = block(AWAITS_IO, deadline)) {
        refresh_event_files();
        long count = check(&call);
        if (count || error == -ETIMEDOUT) return count;
        if (error) return error;
    }
}

static long check_poll(const Call *call) {
    struct pollfd *fds = (struct pollfd *)call->arguments[0];
    long ready_count = forward(call);
    if (ready_count < 0) return ready_count;
    ready_count = 0;
    for (struct pollfd *each = fds; each < fds + call->arguments[1]; each++) {
        if (find_socket(each->fd)) each->revents = 0;
        each->revents |= poll_emulated(find_descriptor(each->fd)) & (each->events | POLLERR | POLLHUP);
        ready_count += each->revents != 0;
    }
    return ready_count;
}

static long await_poll(struct pollfd *fds, long count, Nanos deadline) {
    return await_ready(check_poll, (Call){SYS_poll, .arguments = {(long)fds, count}}, deadline);
}

long emulate_poll(struct pollfd *fds, unsigned count, int timeout_ms) {
    return await_poll(fds, count, deadline_after_ms(timeout_ms));
}

long emulate_ppoll(struct pollfd *fds, unsigned count, struct timespec *timeout, const SignalSet *mask) {
    if (!is_valid_time(timeout)) return -EINVAL;
    use_temporary_mask(mask);
    Nanos deadline = deadline_after(timeout);
    long result = await_poll(fds, count, deadline);
    if (timeout) *timeout = to_timespec(time_until(deadline));
    return result;
}

static long check_epoll(const Call *call) {
    return collect_events(call->arguments[0], (struct epoll_event *)call->arguments[1], call->arguments[2]);
}

static long await_epoll(int fd, struct epoll_event *events, int count, Nanos deadline, const SignalSet *mask) {
    use_temporary_mask(mask);
    return await_ready(check_epoll, (Call){SYS_epoll_wait, .arguments = {fd, (long)events, count}}, deadline);
}

long emulate_epoll_pwait(int fd, struct epoll_event *events, int count, int timeout_ms, const SignalSet *mask) {
    return await_epoll(fd, events, count, deadline_after_ms(timeout_ms), is_call(SYS_epoll_wait) ? nullptr : mask);
}

long emulate_epoll_pwait2(int fd, struct epoll_event *events, int count, const struct timespec *timeout,
                          const SignalSet *mask) {
    return is_valid_time(timeout) ? await_epoll(fd, events, count, deadline_after(timeout), mask) : -EINVAL;
}

// Return the number of ready descriptors in the three sets of a select. Remove the others if `should_update`.
static long scan_sets(const Call *call, bool should_update) {
    static const short set_events[] = {POLLIN | POLLHUP | POLLERR, POLLOUT | POLLERR, POLLPRI};
    int count = MIN((int)call->arguments[0], DESCRIPTORS_MAX);
    if (count < 0) return -EINVAL;
    long ready_count = 0;
    for (size_t i = 0; i < LENGTH(set_events); i++) {
        uint8_t *set = (uint8_t *)call->arguments[1 + i];
        for (int fd = 0; set && fd < count; fd++) {
            if (!isset(set, fd)) continue;
            struct pollfd polled = {fd, set_events[i], 0};
            if (!find_socket(fd)) KERNEL(poll, &polled, 1, 0);
            if (polled.revents & POLLNVAL) return -EBADF;
            bool is_ready = (polled.revents | poll_emulated(find_descriptor(fd))) & set_events[i];
            ready_count += is_ready;
            if (should_update && !is_ready) clrbit(set, fd);
        }
    }
    return ready_count;
}

static long check_sets(const Call *call) {
    return scan_sets(call, false);
}

static long await_sets(Nanos deadline) {
    long result = await_ready(check_sets, node->thread->call, deadline);
    return result < 0 ? result : scan_sets(&node->thread->call, true);
}

long emulate_select(int, fd_set *, fd_set *, fd_set *, struct timeval *timeout) {
    if (timeout && from_timeval(timeout) < 0) return -EINVAL;
    Nanos deadline = timeout ? node->now + from_timeval(timeout) : NEVER;
    long result = await_sets(deadline);
    if (timeout) *timeout = to_timeval(time_until(deadline));
    return result;
}

long emulate_pselect6(int, fd_set *, fd_set *, fd_set *, struct timespec *timeout, const SignalSet **mask) {
    if (!is_valid_time(timeout)) return -EINVAL;
    use_temporary_mask(mask ? *mask : nullptr);
    Nanos deadline = deadline_after(timeout);
    long result = await_sets(deadline);
    if (timeout) *timeout = to_timespec(time_until(deadline));
    return result;
}
