// What poll, select and epoll report for sockets. POLL and EPOLL bits have the same values.
#include <sys/epoll.h>

#include "cases.h"

enum { CLOSED = POLLIN | POLLOUT | POLLRDHUP | POLLHUP };

static int control(int poller, int operation, int fd, unsigned events) {
    return epoll_ctl(poller, operation, fd, &(struct epoll_event){events, {.fd = fd}});
}

static int watch(int fd, unsigned events) {
    int poller = epoll_create1(0);
    OK(control(poller, EPOLL_CTL_ADD, fd, events));
    return poller;
}

// Return the next event, or zeros after the timeout.
static struct epoll_event take(int poller, int ms) {
    struct epoll_event event = {};
    OK(epoll_wait(poller, &event, 1, ms));
    return event;
}

// Return whether poll, epoll and select all report exactly this state.
static bool has_state(int fd, int expected) {
    struct pollfd entry = {.fd = fd, .events = ALL_EVENTS};
    fd_set in = {};
    FD_SET(fd, &in);
    fd_set out = in, urgent = in;
    CHECK(poll(&entry, 1, 0) >= 0 && select(fd + 1, &in, &out, &urgent, &(struct timeval){}) >= 0);
    int events = take(watch(fd, ALL_EVENTS), 0).events;
    bool readable = expected & (POLLIN | POLLHUP | POLLERR), writable = expected & (POLLOUT | POLLERR);
    bool selected = FD_ISSET(fd, &in) == readable && FD_ISSET(fd, &out) == writable && !FD_ISSET(fd, &urgent);
    if (entry.revents == expected && events == expected && selected) return true;
    printf("expected %#x: poll %#x, epoll %#x, select %s\n", expected, entry.revents, events,
           selected ? "ok" : "wrong");
    return false;
}

CASE(before_connection) {
    CHECK(has_state(socket(AF_INET, SOCK_STREAM, 0), POLLOUT | POLLHUP));
    CHECK(has_state(socket(AF_INET, SOCK_DGRAM, 0), POLLOUT));
    start_listener("127.0.0.1");
    CHECK(has_state(listener, 0));
    CHECK(has_state(dial(get_name(listener)), POLLOUT) && awaits(listener, POLLIN) && has_state(listener, POLLIN));
}

CASE(orderly_close) {
    connect_pair();
    CHECK(writes(client, "x") && awaits(server, POLLIN) && has_state(server, POLLIN | POLLOUT));
    CHECK(!shutdown(client, SHUT_WR) && has_state(client, POLLOUT));
    CHECK(awaits(server, POLLRDHUP) && reads(server, "x") && has_state(server, POLLIN | POLLOUT | POLLRDHUP));
    CHECK(!shutdown(server, SHUT_WR) && has_state(server, CLOSED));
    CHECK(awaits(client, POLLHUP) && has_state(client, CLOSED));
}

CASE(reset_by_linger_zero) {
    connect_pair();
    CHECK(!setsockopt(server, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger)) && !close(server));
    CHECK(awaits(client, POLLERR) && has_state(client, CLOSED | POLLERR));
    CHECK(take(watch(client, 0), 0).events == (EPOLLERR | EPOLLHUP));
    FAILS(write(client, "x", 1), ECONNRESET);
    CHECK(has_state(client, CLOSED));
}

CASE(refused) {
    client = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    FAILS(connect_to(client, get_name(open_bound(SOCK_STREAM, "127.0.0.1"))), EINPROGRESS);
    CHECK(awaits(client, POLLOUT) && has_state(client, CLOSED | POLLERR));
    CHECK(get_option(client, SOL_SOCKET, SO_ERROR) == ECONNREFUSED && has_state(client, CLOSED));
    CHECK(get_option(client, SOL_SOCKET, SO_ERROR) == 0 && !get_peer(client).size);
}

CASE(backpressure) {
    connect_pair();
    int poller = watch(client, EPOLLOUT | EPOLLET);
    long pending = 0, size;
    while (take(poller, 0).events) {
        while ((size = send(client, buffer, sizeof buffer, MSG_DONTWAIT)) > 0)
            pending += size;
        CHECK(errno == EAGAIN);
    }
    for (; pending; pending -= size)
        CHECK((size = read(server, buffer, sizeof buffer)) > 0);
    CHECK(take(poller, TIMEOUT_MS).events == EPOLLOUT && writes(client, "end") && reads(server, "end"));
}

CASE(edge_triggered) {
    connect_pair();
    int poller = watch(server, ALL_EVENTS | EPOLLET);
    CHECK(take(poller, 0).events == EPOLLOUT && !take(poller, 0).events);
    // Each arrival is an edge, even if earlier data is unread.
    for (int i = 0; i < 2; i++)
        CHECK(writes(client, "x") && take(poller, TIMEOUT_MS).events == (EPOLLIN | EPOLLOUT));
    CHECK(read(server, buffer, 1) == 1 && !take(poller, 2).events);
    CHECK(!control(poller, EPOLL_CTL_MOD, server, EPOLLIN | EPOLLRDHUP | EPOLLET) && take(poller, 0).events == EPOLLIN);
    CHECK(!close(client) && take(poller, TIMEOUT_MS).events == (EPOLLIN | EPOLLRDHUP));
}

CASE(edge_triggered_listener) {
    start_listener("127.0.0.1");
    int poller = watch(listener, ALL_EVENTS | EPOLLET);
    for (int i = 0; i < 2; i++) {
        dial(get_name(listener));
        CHECK(take(poller, TIMEOUT_MS).events == EPOLLIN && !take(poller, 0).events);
    }
}

CASE(one_shot) {
    connect_pair();
    int poller = watch(server, EPOLLIN | EPOLLONESHOT);
    CHECK(writes(client, "x") && take(poller, TIMEOUT_MS).events == EPOLLIN);
    CHECK(!shutdown(server, SHUT_RDWR) && !take(poller, 2).events);
    OK(control(poller, EPOLL_CTL_MOD, server, EPOLLIN | EPOLLONESHOT));
    CHECK(take(poller, 0).events == (EPOLLIN | EPOLLHUP) && !take(poller, 0).events);
}

CASE(control_errors) {
    connect_pair();
    int poller = watch(server, EPOLLOUT);
    FAILS(control(poller, EPOLL_CTL_ADD, server, EPOLLIN), EEXIST);
    FAILS(control(poller, EPOLL_CTL_MOD, client, EPOLLIN), ENOENT);
    FAILS(control(poller, EPOLL_CTL_DEL, dup(server), 0), ENOENT);
    FAILS(control(poller, EPOLL_CTL_ADD, -1, EPOLLIN), EBADF);
    FAILS(control(client, EPOLL_CTL_ADD, server, EPOLLIN), EINVAL);
    CHECK(!epoll_ctl(poller, EPOLL_CTL_DEL, server, nullptr) && !take(poller, 0).events);
}

CASE(removal_at_last_close) {
    connect_pair();
    int poller = watch(server, EPOLLOUT), copy = dup(server);
    CHECK(!close(server) && take(poller, 0).data.fd == server);
    CHECK(!close(copy) && !take(poller, 0).events);
    CHECK(dup2(client, server) == server && !control(poller, EPOLL_CTL_ADD, server, EPOLLOUT));
}

CASE(fairness_between_sockets_and_pipes) {
    connect_pair();
    int ends[2], poller = watch(server, EPOLLOUT);
    CHECK(!pipe(ends) && writes(ends[1], "x") && !control(poller, EPOLL_CTL_ADD, ends[0], EPOLLIN));
    OK(control(poller, EPOLL_CTL_ADD, client, EPOLLOUT));
    int first = take(poller, 0).data.fd, second = take(poller, 0).data.fd, third = take(poller, 0).data.fd;
    CHECK(first && second && third && first != second && second != third && first != third);
    CHECK(epoll_wait(poller, (struct epoll_event[4]){}, 4, 0) == 3);
    struct pollfd entries[] = {{server, POLLIN, 0}, {ends[0], POLLIN, 0}, {-1, POLLIN, 0}, {client, POLLOUT, 0}};
    CHECK(poll(entries, 4, 0) == 2 && entries[1].revents == POLLIN && entries[3].revents == POLLOUT);
}

CASE(nested_epoll) {
    connect_pair();
    int inner = watch(server, EPOLLIN | EPOLLET), outer = watch(inner, EPOLLIN);
    CHECK(has_state(inner, 0) && writes(client, "x") && take(outer, TIMEOUT_MS).data.fd == inner);
    CHECK(has_state(inner, POLLIN) && take(inner, 0).data.fd == server && !take(outer, 0).events);
    CHECK(writes(client, "x") && awaits(inner, POLLIN));
}
