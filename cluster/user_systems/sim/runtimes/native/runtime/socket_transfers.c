// Sends and receives on sockets. A sender's *window* is the room that it knows the receiver's buffer to have.
#include "runtime.h"

enum {
    DATAGRAM_BYTES_MAX = 65507,
    // Few connections ever need an update, and a sender waits only if most of the buffer is really full.
    WINDOW_UPDATE_BYTES = SOCKET_BYTES / 4,
};

static long measure_message(const struct msghdr *message) {
    long size = 0;
    for (size_t i = 0; i < (size_t)message->msg_iovlen; i++)
        size += message->msg_iov[i].iov_len;
    return size;
}

// Copy between `bytes` and a message's parts, starting at `offset` in the message.
static void copy_message(const struct msghdr *message, long offset, char *bytes, long size, bool is_into_message) {
    for (const struct iovec *part = message->msg_iov; size > 0; part++) {
        long skipped = MIN(offset, (long)part->iov_len);
        long count = MIN(size, (long)part->iov_len - skipped);
        char *place = (char *)part->iov_base + skipped;
        memcpy(is_into_message ? place : bytes, is_into_message ? bytes : place, count);
        offset -= skipped;
        bytes += count;
        size -= count;
    }
}

static char *gather_payload(const struct msghdr *message, long offset, long size) {
    alignas(long) static char payload[PAYLOAD_BYTES];
    copy_message(message, offset, payload, size, false);
    return payload;
}

static void send_data(Socket *socket, const char *bytes, long size) {
    socket->window -= size;
    if (socket->peer) {
        queue_data(socket->peer, bytes, size);
    } else {
        send_payload("data", socket->id, 0, bytes, size);
    }
}

static long send_stream(int fd, Socket *socket, const struct msghdr *message, int flags) {
    long size = measure_message(message);
    long done = 0;
    Nanos deadline = 0;
    do {
        if (socket->is_write_shut || socket->state == UNCONNECTED || socket->state == LISTENING) {
            if (done) break;
            return socket->error ? take_socket_error(socket) : -EPIPE;
        }
        long count = socket->state == CONNECTED ? MIN(MIN(size - done, socket->window), PAYLOAD_BYTES) : 0;
        if (count) {
            send_data(socket, gather_payload(message, done, count), count);
            done += count;
        } else if (size) {
            long error = await_socket(fd, flags, socket->options[SEND_TIMEOUT].time, &deadline);
            if (error) return done ? done : error;
        }
    } while (done < size);
    return done;
}

static long send_datagram(Socket *socket, const struct msghdr *message) {
    long size = measure_message(message);
    if (size > DATAGRAM_BYTES_MAX) return -EMSGSIZE;
    if (socket->family == AF_NETLINK) {
        list_interfaces(socket, (const struct nlmsghdr *)gather_payload(message, 0, size));
        return size;
    }
    bool is_addressed = message->msg_name && message->msg_namelen;
    Address address = is_addressed ? read_destination(socket, message->msg_name, message->msg_namelen) : socket->remote;
    if (address <= 0) return address ? address : -EDESTADDRREQ;
    if (socket->error) return take_socket_error(socket);
    if (socket->family == AF_UNIX) refuse("a named Unix datagram socket");
    ensure_bound(socket);
    send_payload("datagram", socket->id, address, gather_payload(message, 0, size), size);
    return size;
}

static void consume(Socket *socket, long size) {
    socket->start += size;
    socket->freed += size;
    if (socket->freed < WINDOW_UPDATE_BYTES || socket->state != CONNECTED) return;
    send_packet("window %ld %ld", socket->id, socket->freed);
    socket->freed = 0;
}

static long receive_stream(int fd, Socket *socket, struct msghdr *message, int flags) {
    long size = measure_message(message);
    long done = 0;
    message->msg_namelen = 0;
    for (Nanos deadline = 0;;) {
        if (flags & MSG_PEEK) done = 0;
        long count = MIN(size - done, count_unread(socket));
        if (!(flags & MSG_TRUNC)) copy_message(message, done, socket->buffer + socket->start, count, true);
        if (!(flags & MSG_PEEK)) consume(socket, count);
        done += count;
        if (done == size || (done && !(flags & MSG_WAITALL)) || socket->has_received_end) return done;
        if (socket->is_read_shut) return done ? done : take_socket_error(socket);
        if (socket->state == UNCONNECTED || socket->state == LISTENING) return -ENOTCONN;
        long error = await_socket(fd, flags, socket->options[RECEIVE_TIMEOUT].time, &deadline);
        if (error) return done ? done : error;
    }
}

static Datagram peek_datagram(const Socket *socket) {
    Datagram datagram = {};
    if (count_unread(socket)) memcpy(&datagram, socket->buffer + socket->start, sizeof datagram);
    return datagram;
}

long count_readable(const Socket *socket) {
    return socket->type == SOCK_STREAM ? count_unread(socket) : peek_datagram(socket).size;
}

static long receive_datagram(int fd, Socket *socket, struct msghdr *message, int flags) {
    for (Nanos deadline = 0; socket->error || !count_unread(socket);) {
        if (socket->error || socket->is_read_shut) return take_socket_error(socket);
        long error = await_socket(fd, flags, socket->options[RECEIVE_TIMEOUT].time, &deadline);
        if (error) return error;
    }
    Datagram datagram = peek_datagram(socket);
    long count = MIN(datagram.size, measure_message(message));
    copy_message(message, 0, socket->buffer + socket->start + sizeof datagram, count, true);
    write_address(socket, datagram.sender, message->msg_name, &message->msg_namelen);
    if (count < datagram.size) message->msg_flags = MSG_TRUNC;
    if (!(flags & MSG_PEEK)) socket->start += sizeof datagram + datagram.size;
    return (flags & MSG_TRUNC) ? datagram.size : count;
}

// The receiver of an emulated descriptor would see only the real one behind it, and credentials hold a real PID.
static void check_control_messages(const struct msghdr *message) {
    for (size_t offset = 0; offset + sizeof(struct cmsghdr) <= message->msg_controllen;) {
        const struct cmsghdr *header = (const struct cmsghdr *)((char *)message->msg_control + offset);
        if (header->cmsg_len < sizeof *header) return;  // the kernel rejects it
        if (header->cmsg_type != SCM_RIGHTS) refuse_option(header->cmsg_type);
        const int *fds = (const int *)(header + 1);
        for (size_t i = 0; i < (header->cmsg_len - sizeof *header) / sizeof *fds; i++) {
            if (find_event_file(fds[i])) refuse("a timerfd or signalfd that is sent through a socket");
            if (find_socket(fds[i])) refuse("a socket that is sent to another process");
        }
        offset += CMSG_ALIGN(header->cmsg_len);
    }
}

long emulate_sendmsg(int fd, const struct msghdr *message, int flags) {
    Socket *socket = hold_socket(fd);
    if (!socket) {
        if (message->msg_name && message->msg_namelen) return refuse_sockets();
        check_control_messages(message);
        return transfer_on_pair(fd, true, message->msg_iov, message->msg_iovlen, flags);
    }
    if (flags & MSG_OOB) refuse("urgent TCP data");
    if (flags & MSG_FASTOPEN) return -EOPNOTSUPP;
    // With IP, they only choose a source address or a traffic class.
    if (socket->family == AF_UNIX && message->msg_controllen) refuse("control messages on a named Unix socket");
    long result =
        socket->type == SOCK_STREAM ? send_stream(fd, socket, message, flags) : send_datagram(socket, message);
    if (result == -EPIPE && !(flags & MSG_NOSIGNAL)) raise_broken_pipe();
    if (result > 0) maybe_stall();
    return result;
}

long emulate_recvmsg(int fd, struct msghdr *message, int flags) {
    Socket *socket = hold_socket(fd);
    if (!socket) return transfer_on_pair(fd, false, message->msg_iov, message->msg_iovlen, flags);
    if (flags & (MSG_ERRQUEUE | MSG_OOB)) return (flags & MSG_OOB) ? -EINVAL : -EAGAIN;
    message->msg_flags = message->msg_controllen = 0;
    long result = (socket->type == SOCK_STREAM ? receive_stream : receive_datagram)(fd, socket, message, flags);
    if (result > 0) maybe_stall();
    if (result == 0) count_empty_poll();
    return result;
}

long emulate_sendto(int fd, void *buffer, size_t size, int flags, struct sockaddr *name, socklen_t name_size) {
    struct msghdr message = {name, name_size, .msg_iov = &(struct iovec){buffer, size}, .msg_iovlen = 1};
    return emulate_sendmsg(fd, &message, flags);
}

long emulate_recvfrom(int fd, void *buffer, size_t size, int flags, struct sockaddr *name, socklen_t *name_size) {
    struct msghdr message = {name, name ? *name_size : 0, .msg_iov = &(struct iovec){buffer, size}, .msg_iovlen = 1};
    long result = emulate_recvmsg(fd, &message, flags);
    if (result >= 0 && name && node->thread->held_socket) *name_size = message.msg_namelen;
    return result;
}

// Emulate sendmmsg and recvmmsg. The kernel also checks the timeout only between two messages.
long transfer_messages(int fd, struct mmsghdr *messages, unsigned count, int flags, const struct timespec *timeout) {
    if (!find_socket(fd)) return refuse_sockets();
    Nanos deadline = is_call(SYS_recvmmsg) ? deadline_after(timeout) : NEVER;
    long done = 0;
    for (; done < count && (!done || node->now < deadline); done++) {
        struct msghdr *next = &messages[done].msg_hdr;
        long size = is_call(SYS_recvmmsg) ? emulate_recvmsg(fd, next, flags) : emulate_sendmsg(fd, next, flags);
        if (size < 0) return done ? done : size;
        messages[done].msg_len = size;
        if (flags & MSG_WAITFORONE) flags |= MSG_DONTWAIT;
    }
    return done;
}
