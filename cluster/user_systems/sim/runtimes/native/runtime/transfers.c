// Reads and writes. The kernel keeps the data of pipes and socket pairs, but a thread never waits inside it.
#include "runtime.h"

enum {
    NO_WAIT_FLAG = 8,  // RWF_NOWAIT would reveal the host's page cache. Many file systems reject it too.
};

typedef struct {
    int fd;
    bool is_write;
    const struct iovec *parts;
    long part_count;
    int socket_flags;
} Transfer;

static long attempt(const Call *call, int fd, long mode) {
    // The mode is shared with other threads and processes, but none of them runs meanwhile.
    if (!(mode & O_NONBLOCK)) KERNEL(fcntl, fd, F_SETFL, mode | O_NONBLOCK);
    long result = forward(call);
    if (!(mode & O_NONBLOCK)) KERNEL(fcntl, fd, F_SETFL, mode);
    if (result >= 0) wake_io_waiters();
    return result;
}

static Nanos find_socket_deadline(const Transfer *transfer) {
    struct timeval timeout = {};
    socklen_t size = sizeof timeout;
    KERNEL(getsockopt, transfer->fd, SOL_SOCKET, transfer->is_write ? SO_SNDTIMEO : SO_RCVTIMEO, &timeout, &size);
    return from_timeval(&timeout) ? node->now + from_timeval(&timeout) : NEVER;
}

// Make a call, and wait until it transfers something.
static long transfer_some(const Transfer *transfer, const Call *call, long mode) {
    long result = attempt(call, transfer->fd, mode);
    if (result != -EAGAIN) return result;
    Nanos deadline = find_socket_deadline(transfer);
    struct pollfd awaited = {.fd = transfer->fd, .events = transfer->is_write ? POLLOUT : POLLIN};
    while (result == -EAGAIN) {
        long error = block(AWAITS_IO, deadline);
        if (KERNEL(poll, &awaited, 1, 0)) result = attempt(call, awaited.fd, KERNEL(fcntl, awaited.fd, F_GETFL));
        if (result == -EAGAIN && error == -ETIMEDOUT) break;
        if (result == -EAGAIN && error) return deadline == NEVER ? allow_restart(error) : error;
    }
    return result;
}

// Continue a blocking transfer after its first `done` bytes, and return the total.
static long transfer_rest(const Transfer *transfer, long done, long mode) {
    long part_end = 0;
    for (const struct iovec *part = transfer->parts; part < transfer->parts + transfer->part_count; part++) {
        part_end += part->iov_len;
        while (done < part_end) {
            long size = part_end - done;
            Call call = {
                .number = transfer->is_write ? SYS_write : SYS_read,
                .arguments = {transfer->fd, (long)part->iov_base + part->iov_len - size, size},
            };
            long result = transfer_some(transfer, &call, mode);
            if (result <= 0) return done;
            done += result;
        }
    }
    return done;
}

static bool must_complete(const Transfer *transfer) {
    if (transfer->is_write) return true;
    if ((transfer->socket_flags & (MSG_WAITALL | MSG_PEEK)) != MSG_WAITALL) return false;
    int type = 0;
    socklen_t size = sizeof type;
    KERNEL(getsockopt, transfer->fd, SOL_SOCKET, SO_TYPE, &type, &size);
    return type == SOCK_STREAM;
}

static long transfer_stream(const Transfer *transfer) {
    Thread *own = node->thread;
    long mode = KERNEL(fcntl, transfer->fd, F_GETFL);
    bool may_wait = !(mode & O_NONBLOCK) && !(transfer->socket_flags & MSG_DONTWAIT);
    long result = may_wait ? transfer_some(transfer, &own->call, mode) : attempt(&own->call, transfer->fd, mode);
    if (result > 0 && may_wait && must_complete(transfer)) result = transfer_rest(transfer, result, mode);
    if (result == -EPIPE && !(transfer->socket_flags & MSG_NOSIGNAL)) raise_broken_pipe();
    if (result > 0) {
        maybe_stall();
    } else {
        count_empty_poll();
    }
    return result;
}

// Sometimes stall a server's thread after a file call, but not between two state lines, which form one step.
void maybe_stall_at_file() {
    if (has_network() && node->state_line_tick != node->tick) maybe_stall();
}

static long transfer_on_file(const Transfer *transfer) {
    long result = transfer->is_write ? write_file(transfer->fd, transfer->parts, transfer->part_count) : forward_call();
    maybe_stall_at_file();
    return result;
}

static bool has_state_line(const struct iovec *part) {
    for (size_t i = 0; i + sizeof "faultline-state" - 1 <= part->iov_len; i++) {
        const char *rest = skip_prefix((const char *)part->iov_base + i, "faultline");
        if (rest && skip_prefix(rest + 1, "state")) return true;
    }
    return false;
}

static long write_to_simulator(const Transfer *transfer, Output *output) {
    // A log line often takes many writes, which would otherwise attract most stalls.
    bool is_new_line = !output->size || output->bytes[output->size - 1] == '\n';
    // A stall between the state lines of a server would make them two steps.
    if ((is_new_line && !has_network()) || output == &node->output) maybe_stall();
    if (settings->holds_first_write) {
        settings->holds_first_write = 0;
        report("\"type\":\"debug\"");
        await_response();
    }
    long total = 0;
    for (const struct iovec *part = transfer->parts; part < transfer->parts + transfer->part_count; part++) {
        write_output(output, part->iov_base, part->iov_len);
        if (settings->stall_percent && has_network() && has_state_line(part)) node->state_line_tick = node->tick;
        total += part->iov_len;
    }
    if (output == &node->output) node->thread->poll_count = 0;  // a thread that sends messages is working
    node->call_count = 0;  // endless output must reach the simulator's limit for one turn
    return total;
}

static long read_random(const Transfer *transfer) {
    long total = 0;
    for (const struct iovec *part = transfer->parts; part < transfer->parts + transfer->part_count; part++) {
        total += fill_random(part->iov_base, part->iov_len);
    }
    return total;
}

// Packets use the real stdout, so the program's own output must be wrapped in them.
static long write_as_packets(const Transfer *transfer) {
    long total = 0;
    for (const struct iovec *part = transfer->parts; part < transfer->parts + transfer->part_count; part++) {
        for (size_t done = 0; done < part->iov_len; done += PAYLOAD_BYTES)
            send_payload("stdout", 0, 0, (char *)part->iov_base + done, MIN(part->iov_len - done, PAYLOAD_BYTES));
        total += part->iov_len;
    }
    return total;
}

// The value of `logs_stdout` for a log that the simulator must tell from stderr, such as the output of a check.
enum { SEPARATE_LOG = 2 };

// Write to the stdout of a program that has a network. Both kinds of log have the same effect on scheduling.
static long write_server_output(const Transfer *transfer) {
    if (!settings->logs_stdout) return write_as_packets(transfer);
    if (settings->logs_stdout != SEPARATE_LOG) return write_to_simulator(transfer, &node->errors);
    int poll_count = node->thread->poll_count;
    long total = write_as_packets(transfer);
    node->thread->poll_count = poll_count;
    node->call_count = 0;
    return total;
}

static long transfer_on_socket(const Transfer *transfer) {
    struct msghdr message = {.msg_iov = (struct iovec *)transfer->parts, .msg_iovlen = transfer->part_count};
    return transfer->is_write ? emulate_sendmsg(transfer->fd, &message, 0) : emulate_recvmsg(transfer->fd, &message, 0);
}

static long run_transfer(Transfer transfer) {
    switch (classify_descriptor(transfer.fd)) {
        case FD_STREAM:
            return transfer_stream(&transfer);
        case FD_SOCKET:
            return transfer_on_socket(&transfer);
        case FD_STDOUT:
            if (!transfer.is_write) return -EBADF;
            return has_network() ? write_server_output(&transfer) : write_to_simulator(&transfer, &node->output);
        case FD_STDERR:
            return transfer.is_write ? write_to_simulator(&transfer, &node->errors) : -EBADF;
        case FD_FILE:
            return transfer_on_file(&transfer);
        case FD_RANDOM:
            return transfer.is_write ? forward_call() : read_random(&transfer);
        case FD_EVENTS:
            if (transfer.is_write || !transfer.part_count) return -EINVAL;
            return read_event_file(transfer.fd, transfer.parts->iov_base, transfer.parts->iov_len);
        default:
            return -EBADF;
    }
}

long emulate_readv(int fd, const struct iovec *parts, int count) {
    return run_transfer((Transfer){.fd = fd, .parts = parts, .part_count = count});
}

long emulate_writev(int fd, const struct iovec *parts, int count) {
    return run_transfer((Transfer){.fd = fd, .is_write = true, .parts = parts, .part_count = count});
}

long emulate_preadv2(int fd, const struct iovec *parts, int count, long, long, int flags) {
    return (flags & NO_WAIT_FLAG) ? -EOPNOTSUPP : emulate_readv(fd, parts, count);
}

long emulate_pwritev2(int fd, const struct iovec *parts, int count, long, long, int flags) {
    if (flags & NO_WAIT_FLAG) return -EOPNOTSUPP;
    return emulate_writev(fd, parts, count);
}

long emulate_read(int fd, void *buffer, size_t size) {
    return emulate_readv(fd, &(struct iovec){buffer, size}, 1);
}

long emulate_write(int fd, void *buffer, size_t size) {
    return emulate_writev(fd, &(struct iovec){buffer, size}, 1);
}

long transfer_on_pair(int fd, bool is_write, const struct iovec *parts, long count, int flags) {
    if (classify_descriptor(fd) != FD_STREAM) return forward_call();  // which fails
    return transfer_stream(&(Transfer){fd, is_write, parts, count, .socket_flags = flags});
}

// Copy one buffer, as an ordinary write. The caller must expect a partial transfer.
long emulate_sendfile(int target, int source, off_t *offset, size_t size) {
    char buffer[8 * PAGE_BYTES];
    if (classify_descriptor(source) != FD_FILE) return -EINVAL;
    long start = offset ? *offset : KERNEL(lseek, source, 0, SEEK_CUR);
    long count = KERNEL(pread64, source, buffer, MIN(size, sizeof buffer), start);
    if (count <= 0) return count;
    Call original = node->thread->call;
    node->thread->call = (Call){SYS_write, {target, (long)buffer, count}, original.rule};
    count = emulate_write(target, buffer, count);
    node->thread->call = original;
    if (count > 0 && offset) *offset += count;
    if (count > 0 && !offset) KERNEL(lseek, source, count, SEEK_CUR);
    return count;
}
