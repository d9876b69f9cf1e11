// The calls that create, name and connect sockets. A pair is real, and works like a pipe. So are the sockets of a node
// without a network, which libraries create to see what the host supports.
//
// Invariant: no real socket ever gets an address or a peer, so nothing reaches the host.
#include "runtime.h"

enum { SOCKET_FLAGS = SOCK_CLOEXEC | SOCK_NONBLOCK };

long refuse_sockets() {
    refuse("sockets (%s)", current_call_name());
}

// Fail a call that needs a simulated socket.
static long reject_descriptor(int fd) {
    if (!has_network()) return refuse_sockets();
    long error = KERNEL(getsockopt, fd, SOL_SOCKET, SO_TYPE, &(int){0}, &(socklen_t){sizeof(int)});
    return error ? error : -EINVAL;
}

// A real socket reserves the descriptor's number, and keeps its flags.
static long open_socket(const Socket *socket, int flags) {
    long fd = KERNEL(socket, AF_UNIX, SOCK_STREAM | flags);
    if (fd >= 0) attach_descriptor(fd, to_descriptor(socket));
    return fd;
}

long emulate_socket(int family, int type_and_flags, int protocol) {
    int type = type_and_flags & ~SOCKET_FLAGS;
    if (family == AF_NETLINK) {
        // C libraries then assume that the host has IPv4 and IPv6.
        if (!has_network() || protocol != NETLINK_ROUTE) return -EAFNOSUPPORT;
        Socket *socket = create_socket(family, SOCK_RAW);
        socket->local = to_address(current_process()->id, 0);
        return open_socket(socket, type_and_flags & SOCKET_FLAGS);
    }
    bool is_known_family = family == AF_UNIX || family == AF_INET || family == AF_INET6;
    // A raw socket would receive without an address.
    if (!has_network()) return is_known_family && type != SOCK_RAW ? forward_call() : refuse_sockets();
    if (!is_known_family) return -EAFNOSUPPORT;
    if (type == SOCK_RAW) return -EPERM;
    if (type != SOCK_STREAM && type != SOCK_DGRAM) refuse_option(type);
    if (protocol && protocol != (type == SOCK_STREAM ? IPPROTO_TCP : IPPROTO_UDP)) return -EPROTONOSUPPORT;
    return open_socket(create_socket(family, type), type_and_flags & SOCKET_FLAGS);
}

// Wait for a change to a socket. Return 0, or the error for the caller. `*deadline` must be 0 before the first wait.
long await_socket(int fd, int flags, struct timeval timeout, Nanos *deadline) {
    if (!*deadline) {
        if ((flags & MSG_DONTWAIT) || (KERNEL(fcntl, fd, F_GETFL) & O_NONBLOCK)) {
            count_empty_poll();
            return -EAGAIN;
        }
        *deadline = from_timeval(&timeout) ? node->now + from_timeval(&timeout) : NEVER;
    }
    if (*deadline <= node->now) return -EAGAIN;
    if (block(AWAITS_IO, *deadline) != -EINTR) return 0;
    return *deadline == NEVER ? allow_restart(-EINTR) : -EINTR;
}

static void announce_binding(const Socket *socket) {
    send_packet("bind %ld %ld %ld", socket->id, socket->local, socket->remote);
}

static void bind_socket(Socket *socket, Address address) {
    socket->local = port_of(address) ? address : to_address(host_of(address), allocate_port());
    socket->has_ephemeral_port = !port_of(address);
    if (socket->type == SOCK_DGRAM) announce_binding(socket);
}

void ensure_bound(Socket *socket) {
    if (!port_of(socket->local) && socket->family != AF_UNIX) bind_socket(socket, socket->local);
}

// Programs check, protect and remove a Unix socket's file. Nothing can connect to this one.
static long create_socket_file(Socket *socket, const struct sockaddr *name, socklen_t size) {
    char buffer[PATH_MAX];
    read_socket_path(socket->path, name, size);
    if (!*socket->path) return 0;
    const char *path = to_real_path(buffer, socket->path);
    long error = KERNEL(mknod, path, S_IFSOCK | 0777);
    if (error) return error == -EEXIST ? -EADDRINUSE : error;
    record_change(AT_FDCWD, path, FILE_CREATED);
    record_entry_change(AT_FDCWD, path);
    return 0;
}

long emulate_bind(int fd, const struct sockaddr *name, socklen_t size) {
    Socket *socket = find_socket(fd);
    if (!socket) return reject_descriptor(fd);
    if (socket->family == AF_NETLINK) return 0;
    Address address = read_address(socket, name, size);
    if (address < 0) return address;
    if (host_of(address) == FOREIGN_HOST) return socket->options[IPV6_ONLY].number ? -EINVAL : -EADDRNOTAVAIL;
    if (port_of(socket->local)) return -EINVAL;
    if (port_of(address) && is_address_taken(socket, address)) return -EADDRINUSE;
    long error = socket->family == AF_UNIX ? create_socket_file(socket, name, size) : 0;
    if (!error) bind_socket(socket, address);
    return error;
}

long emulate_listen(int fd, unsigned backlog) {
    Socket *socket = find_socket(fd);
    if (!socket) return reject_descriptor(fd);
    if (socket->type != SOCK_STREAM) return -EOPNOTSUPP;
    // A Unix socket's caller would continue as soon as there is room, which a repeated handshake does not model.
    socket->backlog = socket->family == AF_UNIX ? UINT_MAX : backlog;
    update_backlog(socket);
    if (socket->state != UNCONNECTED) return socket->state == LISTENING ? 0 : -EINVAL;
    ensure_bound(socket);
    if (is_address_taken(socket, socket->local)) return -EADDRINUSE;
    socket->state = LISTENING;
    send_packet("listen %ld %ld 0", socket->id, socket->local);
    return 0;
}

static Socket *take_oldest_connection(Socket *listener) {
    Socket *oldest = nullptr;
    EACH_SOCKET (socket) {
        if (socket->listener == listener && (!oldest || socket->id < oldest->id)) oldest = socket;
    }
    ASSERT((oldest != nullptr) == (listener->queued_count > 0));
    if (oldest) {
        oldest->listener = nullptr;
        listener->queued_count--;
        update_backlog(listener);
    }
    return oldest;
}

long emulate_accept4(int fd, struct sockaddr *name, socklen_t *size, int flags) {
    Socket *listener = hold_socket(fd);
    if (!listener) return reject_descriptor(fd);
    if (listener->type != SOCK_STREAM) return -EOPNOTSUPP;
    if (is_call(SYS_accept)) flags = 0;
    for (Nanos deadline = 0; listener->state == LISTENING && !(flags & ~SOCKET_FLAGS);) {
        const Socket *socket = take_oldest_connection(listener);
        if (socket) {
            write_address(socket, socket->remote, name, size);
            return open_socket(socket, flags);
        }
        long error = await_socket(fd, 0, listener->options[RECEIVE_TIMEOUT].time, &deadline);
        if (error) return error;
    }
    return -EINVAL;
}

long take_socket_error(Socket *socket) {
    int error = socket->error;
    socket->error = 0;
    return -error;
}

static long disconnect(Socket *socket) {
    if (socket->state >= CONNECTING) socket->error = ECONNRESET;
    if (socket->type == SOCK_STREAM) {  // its next peer expects an empty buffer, and has one itself
        socket->start = socket->end = socket->freed = 0;
        socket->window = SOCKET_BYTES;
        socket->has_received_end = false;
    }
    withdraw_socket(socket, true);
    socket->remote = 0;
    if (socket->has_ephemeral_port) socket->local = to_address(host_of(socket->local), 0);
    if (socket->type == SOCK_DGRAM && port_of(socket->local)) announce_binding(socket);
    socket->is_read_shut = socket->is_write_shut = socket->is_connect_pending = false;
    return 0;
}

static long connect_stream(int fd, Socket *socket, Address address) {
    bool is_repeated = socket->is_connect_pending;
    if (!is_repeated) {
        if (socket->remote || socket->state == LISTENING) return -EISCONN;
        socket->local = find_source(socket, address);
        socket->remote = address;
        socket->state = CONNECTING;
        socket->error = 0;
        socket->is_connect_pending = true;
        send_packet("connect %ld %ld %ld", socket->id, socket->local, address);
        if (has_timeouts(socket)) send_timeouts(socket);
    }
    // Even a non-blocking Unix socket is connected when the call returns.
    for (Nanos deadline = socket->family == AF_UNIX ? NEVER : 0; socket->state == CONNECTING;) {
        long error = await_socket(fd, 0, socket->options[SEND_TIMEOUT].time, &deadline);
        if (error == -EAGAIN) return is_repeated ? -EALREADY : -EINPROGRESS;
        if (error) return error;
    }
    socket->is_connect_pending = false;
    if (socket->state == CONNECTED) return 0;
    disconnect(socket);
    return socket->error ? take_socket_error(socket) : -ECONNABORTED;
}

// The simulated host runs none of the optional daemons that a C library tries, such as nscd and syslog.
static bool is_daemon(const struct sockaddr *name) {
    static const char *const daemons[] = {"/var/run/nscd/", "/run/systemd/", "/var/lib/sss/", "/dev/log"};
    for (size_t i = 0; name->sa_family == AF_UNIX && i < LENGTH(daemons); i++) {
        if (skip_prefix(((const struct sockaddr_un *)name)->sun_path, daemons[i])) return true;
    }
    return false;
}

long emulate_connect(int fd, const struct sockaddr *name, socklen_t size) {
    if (is_daemon(name)) return -ENOENT;
    Socket *socket = hold_socket(fd);
    if (!socket) return reject_descriptor(fd);
    if (socket->family == AF_NETLINK || name->sa_family == AF_UNSPEC) return disconnect(socket);
    Address address = read_destination(socket, name, size);
    if (address < 0) return address;
    if (socket->family == AF_UNIX) {
        char buffer[PATH_MAX];
        read_socket_path(socket->path, name, size);
        if (*socket->path && KERNEL(access, to_real_path(buffer, socket->path), F_OK)) return -ENOENT;
    }
    ensure_bound(socket);
    if (socket->type == SOCK_STREAM) return connect_stream(fd, socket, address);
    withdraw_socket(socket, false);
    socket->remote = address;
    announce_binding(socket);
    return 0;
}

static bool has_peer(const Socket *socket) {
    if (socket->type != SOCK_STREAM) return socket->remote;
    return socket->state == CONNECTED;
}

long emulate_shutdown(int fd, unsigned how) {
    Socket *socket = find_socket(fd);
    if (!socket) return forward_and_wake();
    if (how > SHUT_RDWR) return -EINVAL;
    notify_socket(socket, POLLHUP);
    if (socket->state == LISTENING) return how == SHUT_WR ? 0 : disconnect(socket);
    if (socket->state == CONNECTING) return disconnect(socket);
    if (socket->state == CONNECTED && how != SHUT_RD && !socket->is_write_shut) send_packet("end %ld", socket->id);
    socket->is_read_shut |= how != SHUT_WR;
    socket->is_write_shut |= how != SHUT_RD;
    return has_peer(socket) ? 0 : -ENOTCONN;
}

long emulate_getsockname(int fd, struct sockaddr *name, socklen_t *size) {
    const Socket *socket = find_socket(fd);
    if (!socket) return forward_call();
    write_address(socket, socket->remote ? find_source(socket, socket->remote) : socket->local, name, size);
    return 0;
}

long emulate_getpeername(int fd, struct sockaddr *name, socklen_t *size) {
    const Socket *socket = find_socket(fd);
    if (!socket) return forward_call();
    if (!has_peer(socket)) return -ENOTCONN;
    write_address(socket, socket->remote, name, size);
    return 0;
}
