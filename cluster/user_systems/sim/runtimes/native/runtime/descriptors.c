// What each of the program's descriptors is, and the calls that copy, close, lock and configure one.
#include <sys/file.h>
#include <sys/ioctl.h>

#include "runtime.h"

enum { DEV_RANDOM = 0x108, DEV_URANDOM = 0x109, CLONE_FILE_REQUEST = 0x40049409 };

void move_descriptor(int fd, int target) {
    require(KERNEL(dup2, fd, target), "the runtime cannot copy a descriptor");
    KERNEL(close, fd);
}

static bool is_output(const struct stat *status, const Output *output) {
    return status->st_ino == output->inode && status->st_dev == output->device;
}

static DescriptorKind inspect_descriptor(int fd) {
    struct stat status = {};
    if (KERNEL(fstat, fd, &status)) return FD_UNKNOWN;
    if (is_output(&status, &node->output)) return FD_STDOUT;
    if (is_output(&status, &node->errors)) return FD_STDERR;
    if (S_ISCHR(status.st_mode))
        return status.st_rdev == DEV_RANDOM || status.st_rdev == DEV_URANDOM ? FD_RANDOM : FD_FILE;
    // Some kernels give an eventfd the mode of a regular file. Only a real file can be read at an offset.
    return KERNEL(pread64, fd, 0, 0, 0) == -ESPIPE ? FD_STREAM : FD_FILE;
}

// Return FD_UNKNOWN if the descriptor is not open. The kind follows from the file, however the program obtained it.
DescriptorKind classify_descriptor(int fd) {
    if (fd < 0 || fd >= DESCRIPTORS_MAX) return FD_UNKNOWN;
    Descriptor *descriptor = &current_process()->descriptors[fd];
    if (descriptor->kind == FD_UNKNOWN) descriptor->kind = inspect_descriptor(fd);
    return descriptor->kind;
}

// Return what is already known about a descriptor, which is enough for the emulated kinds.
Descriptor find_descriptor(int fd) {
    return fd >= 0 && fd < DESCRIPTORS_MAX ? current_process()->descriptors[fd] : (Descriptor){};
}

void retain_descriptor(Descriptor descriptor) {
    if (descriptor.kind == FD_EVENTS) node->event_files[descriptor.index].references++;
    if (descriptor.kind == FD_SOCKET) node->sockets[descriptor.index].references++;
    if (descriptor.kind == FD_EPOLL) node->epoll_sets[descriptor.index].references++;
}

void attach_descriptor(int fd, Descriptor descriptor) {
    Process *process = current_process();
    process->descriptors[fd] = descriptor;
    if (descriptor.kind == FD_EVENTS) process->event_fds_end = MAX(process->event_fds_end, fd + 1);
    retain_descriptor(descriptor);
}

static void forget_descriptor(int fd) {
    Descriptor descriptor = find_descriptor(fd);
    if (descriptor.kind == FD_EVENTS) release_event_file(find_event_file(fd));
    if (descriptor.kind == FD_SOCKET) release_socket(find_socket(fd));
    if (descriptor.kind == FD_EPOLL && !--node->epoll_sets[descriptor.index].references) remove_watches(descriptor);
    current_process()->descriptors[fd].kind = FD_UNKNOWN;
}

void forget_closed_descriptors() {
    for (int fd = 0; fd < DESCRIPTORS_MAX; fd++) {
        if (current_process()->descriptors[fd].kind != FD_UNKNOWN && KERNEL(fcntl, fd, F_GETFD) < 0)
            forget_descriptor(fd);
    }
    wake_io_waiters();
}

long emulate_close(unsigned fd) {
    if (fd >= DESCRIPTORS_MAX) return -EBADF;
    forget_descriptor(fd);
    return forward_and_wake();
}

long close_descriptors(unsigned first, unsigned last, int flags) {
    if (first >= DESCRIPTORS_MAX) return 0;
    return KERNEL(close_range, first, MIN(last, DESCRIPTORS_MAX - 1), flags);
}

long emulate_close_range(unsigned first, unsigned last, int flags) {
    long result = close_descriptors(first, last, flags);
    forget_closed_descriptors();
    return result;
}

long emulate_dup(int fd) {
    long copy = forward_and_wake();
    if (copy < 0 || copy == fd) return copy;
    forget_descriptor(copy);
    attach_descriptor(copy, find_descriptor(fd));
    return copy;
}

// Repeat a call that takes a lock without waiting, until it succeeds.
static long await_lock(int fd, int command, long argument) {
    for (;;) {
        long result = call_kernel(node->thread->call.number, fd, command, argument, 0, 0, 0);
        if (result != -EAGAIN) {
            wake_io_waiters();  // the same calls release a lock
            return result;
        }
        // The owner may be another node, whose release wakes no thread here.
        if (block(AWAITS_IO, node->now + settings->busy_sleep_max) == -EINTR) return allow_restart(-EINTR);
    }
}

long emulate_flock(int fd, int operation) {
    return (operation & LOCK_NB) ? forward_and_wake() : await_lock(fd, operation | LOCK_NB, 0);
}

static long find_lock_owner(struct flock *lock) {
    long result = forward_call();
    if (!result && lock->l_type != F_UNLCK && lock->l_pid > 0) lock->l_pid = to_simulated_id(lock->l_pid);
    return result;
}

// The runtime never sends SIGIO. nginx asks for it on the channel to each worker, and starts none if that fails, but it
// ignores the signal. Any other program may wait for it, and so gets an error.
static bool ignores_sigio() {
    return skip_prefix(node->thread->name, "nginx");
}

long emulate_fcntl(unsigned fd, int command, long argument) {
    // Before an exec, some programs set FD_CLOEXEC on everything in /proc/self/fd, and give up after an error.
    if (fd >= DESCRIPTORS_MAX) return fd < FDS_END && command == F_SETFD ? 0 : -EBADF;
    switch (command) {
        case F_DUPFD:
        case F_DUPFD_CLOEXEC:
            return emulate_dup(fd);
        case F_SETLKW:
            return await_lock(fd, F_SETLK, argument);
        case F_OFD_SETLKW:
            return await_lock(fd, F_OFD_SETLK, argument);
        case F_GETLK:
        case F_OFD_GETLK:
            return find_lock_owner((struct flock *)argument);
        case F_SETLK:
        case F_OFD_SETLK:
        case F_SETPIPE_SZ:
            return forward_and_wake();
        case F_SETOWN:
            if (ignores_sigio()) return 0;
            refuse_option(command);
        case F_SETOWN_EX:  // these also ask for real signals
        case F_SETLEASE:
        case F_NOTIFY:
            refuse_option(command);
        default:
            return forward_call();
    }
}

long emulate_ioctl(int fd, unsigned request, int *argument) {
    if (classify_descriptor(fd) == FD_UNKNOWN) return -EBADF;
    if (request == FIONREAD) count_empty_poll();
    const Socket *socket = find_socket(fd);
    if (socket && (request == FIONREAD || request == TIOCOUTQ)) {
        *argument = request == FIONREAD ? count_readable(socket) : 0;
        return 0;
    }
    if (socket && request >> 8 == SIOCGIFNAME >> 8) return control_interface(request, argument);
    if (request == FIONREAD || request == FIONBIO || request == FIOCLEX || request == FIONCLEX) return forward_call();
    if (request == CLONE_FILE_REQUEST) return -EOPNOTSUPP;  // as on most file systems
    if (request == FIOASYNC && ignores_sigio()) return 0;
    if (request == FIOASYNC) report("\"type\":\"missing\",\"call\":\"ioctl(FIOASYNC)\"");
    bool is_for_terminal = (request >> 8 & 0xff) == 'T';
    if (is_for_terminal) return -ENOTTY;
    refuse_option(request);
}
