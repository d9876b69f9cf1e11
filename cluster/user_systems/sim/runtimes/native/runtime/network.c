// The node's sockets, and the *packets* that connect them to the simulator's network (see sim/servers/host.py). A
// packet is a line: "KIND SOCKET_ID ARGUMENTS". The simulator does whatever a kernel also does for a paused process.
#include "runtime.h"

// Without limits, a server that stops accepting would use up the table. The first acts as net.core.somaxconn does.
enum { BACKLOG_MAX = SOCKETS_MAX / 2, QUEUED_MAX = SOCKETS_MAX * 3 / 4 };

// The node numbers its own sockets with odd IDs, and the simulator the accepted ones with even IDs.
Socket *create_socket(int family, int type) {
    int slot = 0;
    while (slot < SOCKETS_MAX && node->sockets[slot].id)
        slot++;
    if (slot == SOCKETS_MAX) refuse("more than %ld sockets", (long)SOCKETS_MAX);
    node->socket_slots = MAX(node->socket_slots, slot + 1);
    Socket *socket = &node->sockets[slot];
    *socket = (Socket){.id = 2 * node->socket_count++ + 1, .family = family, .type = type, .window = SOCKET_BYTES};
    socket->buffer = node->socket_buffers[slot];
    if (family == AF_INET6) socket->local = to_address(ANY_HOST, 0);
    set_default_options(socket);
    return socket;
}

Socket *find_socket(int fd) {
    Descriptor descriptor = find_descriptor(fd);
    return descriptor.kind == FD_SOCKET ? &node->sockets[descriptor.index] : nullptr;
}

// Return a descriptor's socket or nullptr. As in the kernel, the socket stays open until the current call ends.
Socket *hold_socket(int fd) {
    Socket *socket = find_socket(fd);
    if (socket) socket->references++;
    release_held_socket(node->thread);
    return node->thread->held_socket = socket;
}

void release_held_socket(Thread *thread) {
    if (thread->held_socket) release_socket(thread->held_socket);
    thread->held_socket = nullptr;
}

// Remove a socket from the network. `is_abrupt` resets its connection.
void withdraw_socket(Socket *socket, bool is_abrupt) {
    if (socket->state != UNCONNECTED || (socket->type == SOCK_DGRAM && port_of(socket->local))) {
        send_packet("%s %ld", is_abrupt ? "abort" : "close", socket->id);
    }
    EACH_SOCKET (queued) {
        if (queued->listener != socket) continue;
        withdraw_socket(queued, true);
        memset(queued, 0, sizeof *queued);
    }
    if (socket->peer) socket->peer->peer = nullptr;
    socket->peer = nullptr;
    socket->queued_count = 0;
    socket->is_backlog_full = false;
    socket->state = UNCONNECTED;
}

void release_socket(Socket *socket) {
    ASSERT(socket->references > 0);
    if (--socket->references) return;
    struct linger linger = socket->options[LINGER].linger;
    withdraw_socket(socket, count_unread(socket) || (linger.l_onoff && !linger.l_linger));
    remove_watches(to_descriptor(socket));
    memset(socket, 0, sizeof *socket);
}

// Return the events that poll would report, by the rules of the kernel's tcp_poll.
int poll_socket(const Socket *socket) {
    if (socket->state == LISTENING) return socket->queued_count ? READABLE : 0;
    int events = (socket->error ? POLLERR : 0) | (count_unread(socket) ? READABLE : 0);
    if (socket->is_read_shut) events |= READABLE | POLLRDHUP;
    if (socket->is_read_shut && socket->is_write_shut) events |= POLLHUP;
    if (socket->type == SOCK_STREAM && socket->state == UNCONNECTED) events |= POLLHUP;
    if (socket->state != CONNECTING && (socket->window || socket->is_write_shut)) events |= WRITABLE;
    return events;
}

void notify_socket(const Socket *socket, int events) {
    trigger_watches(to_descriptor(socket), events);
    wake_io_waiters();
}

// Extend the unread data by `size` bytes, and return their place. Return nullptr if they do not fit.
static char *extend_unread(Socket *socket, long size) {
    long unread = count_unread(socket);
    if (unread + size > SOCKET_BYTES) return nullptr;
    if (!unread || socket->end + size > SOCKET_BYTES) {  // most sockets then never touch more than a page
        memcpy(socket->buffer, socket->buffer + socket->start, unread);
        socket->start = 0;
        socket->end = unread;
    }
    socket->end += size;
    notify_socket(socket, READABLE);
    return socket->buffer + socket->end - size;
}

void queue_data(Socket *socket, const void *bytes, long size) {
    char *place = extend_unread(socket, size);
    ASSERT(place);  // the sender's window ensures that it fits
    memcpy(place, bytes, size);
}

void queue_datagram(Socket *socket, Address sender, const void *bytes, long size) {
    char *place = extend_unread(socket, sizeof(Datagram) + size);
    if (!place) return;  // lost, as with a real full buffer
    memcpy(place, &(Datagram){sender, size}, sizeof(Datagram));
    memcpy(place + sizeof(Datagram), bytes, size);
}

static void finish_connecting(Socket *socket) {
    if (socket->state != CONNECTING) return;
    socket->state = CONNECTED;
    notify_socket(socket, WRITABLE);
}

// If the caller is in this node, let the two sockets exchange data without the simulator.
static void link_to_caller(Socket *socket) {
    EACH_SOCKET (caller) {
        if (caller->state != CONNECTING || caller->local != socket->remote || caller->remote != socket->local) continue;
        caller->peer = socket;
        socket->peer = caller;
        finish_connecting(caller);
    }
}

// Let the simulator drop handshakes while a listener's queue is full. As in Linux, it holds one more than the backlog.
// Those that arrive between two turns all get in, because a real server could accept one before the next arrives.
void update_backlog(Socket *listener) {
    bool is_full = listener->queued_count > (int)MIN(listener->backlog, BACKLOG_MAX);
    if (is_full != listener->is_backlog_full) send_packet("%s %ld", is_full ? "full" : "room", listener->id);
    listener->is_backlog_full = is_full;
}

static void queue_connection(Socket *listener, const char *arguments) {
    long id = take_number(&arguments);
    if (listener->queued_count == QUEUED_MAX) {
        report("\"type\":\"missing\",\"call\":\"listen with over %ld waiting connections\"", (long)QUEUED_MAX);
        return send_packet("abort %ld", id);
    }
    Socket *socket = create_socket(listener->family, SOCK_STREAM);
    socket->id = id;
    socket->local = take_number(&arguments);
    socket->remote = take_number(&arguments);
    socket->state = CONNECTED;
    socket->listener = listener;
    memcpy(socket->options, listener->options, sizeof socket->options);
    memcpy(socket->path, listener->path, sizeof socket->path);
    if (has_timeouts(socket)) send_timeouts(socket);
    if (settings->has_direct_loopback && socket->family != AF_UNIX) link_to_caller(socket);
    listener->queued_count++;
    update_backlog(listener);
    notify_socket(listener, READABLE);
}

static void fail_socket(Socket *socket, int error) {
    socket->error = error == ECONNRESET && socket->has_received_end ? EPIPE : error;
    if (socket->type == SOCK_STREAM) {
        withdraw_socket(socket, false);
        socket->is_read_shut = socket->is_write_shut = true;
    }
    notify_socket(socket, POLLERR);
}

static void deliver_packet(Socket *socket, const char *kind, char *text) {
    const char *cursor = text;
    if (is_same_text(kind, "data")) {
        queue_data(socket, text, decode_base64(text, cursor + 1));
    } else if (is_same_text(kind, "datagram")) {
        Address sender = take_number(&cursor);
        queue_datagram(socket, sender, text, decode_base64(text, cursor + 1));
    } else if (is_same_text(kind, "accepted")) {
        queue_connection(socket, cursor);
    } else if (is_same_text(kind, "connected")) {
        finish_connecting(socket);
    } else if (is_same_text(kind, "window")) {
        if (!socket->window) notify_socket(socket, WRITABLE);
        socket->window += take_number(&cursor);
    } else if (is_same_text(kind, "end")) {
        socket->is_read_shut = socket->has_received_end = true;
        notify_socket(socket, POLLHUP);
    } else if (socket->remote) {  // "error", which an unconnected UDP socket ignores
        fail_socket(socket, take_number(&cursor));
    }
}

void receive_packet(const char *kind, char *arguments) {
    const char *cursor = arguments;
    long id = take_number(&cursor);
    EACH_SOCKET (socket) {
        if (socket->id == id) return deliver_packet(socket, kind, (char *)cursor);
    }
}

void send_packet(const char *pattern, ...) {
    char line[200];
    va_list values;
    va_start(values, pattern);
    long length = format_list(line, sizeof line, pattern, values);
    va_end(values);
    write_output(&node->output, line, length);
    write_output(&node->output, "\n", 1);
}

// Send a packet that has a number and then at most PAYLOAD_BYTES of data.
void send_payload(const char *kind, long id, long number, const char *bytes, long size) {
    static char line[2 * PAYLOAD_BYTES];
    char *end = encode_bytes(line + format(line, sizeof line, "%s %ld %ld ", kind, id, number), bytes, size);
    *end++ = '\n';
    write_output(&node->output, line, end - line);
    node->thread->poll_count = 0;  // a thread that sends data is working
}
