// timerfd and signalfd. Each is a real eventfd that is readable at the right times, so the kernel's epoll can watch it.
#include "runtime.h"

EventFile *find_event_file(int fd) {
    Descriptor descriptor = find_descriptor(fd);
    return descriptor.kind == FD_EVENTS ? &node->event_files[descriptor.index] : nullptr;
}

void release_event_file(EventFile *file) {
    ASSERT(file->references > 0);
    if (--file->references) return;
    if (file->timer) file->timer->kind = TIMER_FREE;
    memset(file, 0, sizeof *file);
}

static long create_event_file(int flags) {
    int slot = 0;
    while (slot < EVENT_FILES_MAX && node->event_files[slot].references)
        slot++;
    if (slot == EVENT_FILES_MAX) refuse("more than %ld timerfds and signalfds", (long)EVENT_FILES_MAX);
    long fd = KERNEL(eventfd2, 0, flags);
    if (fd >= 0) attach_descriptor(fd, (Descriptor){FD_EVENTS, slot});
    return fd;
}

// Bring the real descriptors up to date. Call this before the kernel polls them.
void refresh_event_files() {
    for (int fd = 0; fd < current_process()->event_fds_end; fd++) {
        EventFile *file = find_event_file(fd);
        if (!file) continue;
        bool is_readable = file->timer ? file->timer->expirations : file->signals & list_pending_signals();
        uint64_t counter = 1;
        if (is_readable && !file->is_readable) KERNEL(write, fd, &counter, sizeof counter);
        if (!is_readable && file->is_readable) KERNEL(read, fd, &counter, sizeof counter);
        file->is_readable = is_readable;
    }
}

static long read_expirations(Timer *timer, uint64_t *count, size_t size) {
    if (size < sizeof *count) return -EINVAL;
    if (!timer->expirations) return -EAGAIN;
    *count = timer->expirations;
    timer->expirations = 0;
    return sizeof *count;
}

static long read_signals(SignalSet signals, struct signalfd_siginfo *records, size_t size) {
    if (size < sizeof *records) return -EINVAL;
    size_t count = 0;
    siginfo_t info;
    while (count < size / sizeof *records && take_signal(signals, &info)) {
        records[count++] = (struct signalfd_siginfo){
            .ssi_signo = info.si_signo,
            .ssi_code = info.si_code,
            .ssi_pid = info.si_pid,
            .ssi_uid = info.si_uid,
            .ssi_status = info.si_status,
            .ssi_int = info.si_value.sival_int,
            .ssi_ptr = (long)info.si_value.sival_ptr,
        };
    }
    return count ? (long)(count * sizeof *records) : -EAGAIN;
}

long read_event_file(int fd, void *buffer, size_t size) {
    for (EventFile *file; (file = find_event_file(fd));) {
        long result =
            file->timer ? read_expirations(file->timer, buffer, size) : read_signals(file->signals, buffer, size);
        refresh_event_files();
        if (result != -EAGAIN || (KERNEL(fcntl, fd, F_GETFL) & O_NONBLOCK)) return result;
        if (block(AWAITS_IO, NEVER) == -EINTR) return allow_restart(-EINTR);
    }
    return -EBADF;
}

long emulate_timerfd_create(int clock, int flags) {
    if (is_cpu_clock(clock) || clock > CLOCK_TAI) return -EINVAL;
    long fd = create_event_file(flags);
    if (fd >= 0) find_event_file(fd)->timer = create_timer(TIMER_FILE, clock);
    return fd;
}

long emulate_timerfd_settime(int fd, int flags, const struct itimerspec *value, struct itimerspec *old_value) {
    EventFile *file = find_event_file(fd);
    long result = set_timer(file ? file->timer : nullptr, flags, value, old_value);
    refresh_event_files();  // before the next expiration, which must be a new edge for epoll
    expire_timers();
    return result;
}

long emulate_timerfd_gettime(int fd, struct itimerspec *value) {
    const EventFile *file = find_event_file(fd);
    return get_timer(file ? file->timer : nullptr, value);
}

long emulate_signalfd4(int fd, const SignalSet *signals, size_t, int flags) {
    if (fd == -1) fd = create_event_file(is_call(SYS_signalfd) ? 0 : flags);
    if (fd < 0) return fd;
    EventFile *file = find_event_file(fd);
    if (!file || file->timer) return -EINVAL;
    file->signals = *signals;
    wake_io_waiters();
    return fd;
}

// Many servers watch their configuration, and do not start without inotify. They get no events, and a note says so.
long emulate_inotify(int flags) {
    if (!has_network()) refuse("the system call %s", current_call_name());
    if (is_call(SYS_inotify_rm_watch)) return 0;
    if (!is_call(SYS_inotify_add_watch)) return KERNEL(eventfd2, 0, is_call(SYS_inotify_init) ? 0 : flags);
    report("\"type\":\"missing\",\"call\":\"%s\"", current_call_name());
    return ++node->inotify_watch_count;
}
