// Pipes, socket pairs, and the calls that wait for them.
#include "check.h"

static int ends[2];
static char sent[1 << 20], received[sizeof sent];

static void write_soon() {
    nap();
    write(ends[1], "x", 1);
}

static void write_everything() {
    struct iovec parts[] = {{sent, 100000}, {sent + 100000, sizeof sent - 100000}};
    if (writev(ends[1], parts, 2) != sizeof sent) abort();
}

static void test_pipes() {
    pipe(ends);
    pid_t writer = start_child(write_everything);
    close(ends[1]);
    long total = 0;
    for (long size; (size = readv(ends[0], &(struct iovec){received + total, sizeof sent - total}, 1)) > 0;)
        total += size;
    CHECK(!memcmp(sent, received, sizeof sent) && reads(ends[0], "") && finish(writer) == 0);

    pipe2(ends, O_NONBLOCK);
    FAILS(read(ends[0], received, 1), EAGAIN);
    CHECK(write(ends[1], sent, sizeof sent) == fcntl(ends[1], F_GETPIPE_SZ));
    FAILS(write(ends[1], sent, 1), EAGAIN);
    close(ends[0]);
    CHECK(finish(start_child(write_soon)) == -SIGPIPE);
}

static void test_socket_pairs() {
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    pthread_t writer = start_thread(write_everything);
    memset(received, 0, sizeof received);
    CHECK(recv(ends[0], received, sizeof sent, MSG_WAITALL) == sizeof sent && !memcmp(sent, received, sizeof sent));
    join(writer);
    FAILS(recv(ends[0], received, 1, MSG_DONTWAIT), EAGAIN);
    OK(setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){0, 2000}, sizeof(struct timeval)));
    FAILS(recv(ends[0], received, 1, 0), EAGAIN);
    struct ucred peer;
    CHECK(getsockopt(ends[0], SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) == 0 && peer.pid == getpid());
    CHECK(dprintf(pass_descriptor(STDOUT_FILENO), "through a copy of stdout\n") > 0);
    CHECK(shutdown(ends[1], SHUT_WR) == 0 && reads(ends[0], ""));
    FAILS(send(ends[1], "x", 1, MSG_NOSIGNAL), EPIPE);
}

enum { POLL, PPOLL, SELECT, PSELECT, EPOLL_WAIT, EPOLL_PWAIT, EPOLL_PWAIT2, METHODS };

static long await_input(int method, int poller, int ms) {
    struct pollfd input = {.fd = ends[0], .events = POLLIN};
    struct epoll_event event;
    fd_set set = {};
    FD_SET(ends[0], &set);
    switch (method) {
        case POLL:
            return poll(&input, 1, ms);
        case PPOLL:
            return ppoll(&input, 1, &MS(ms), nullptr);
        case SELECT:
            RAW(select, ends[0] + 1, &set, nullptr, nullptr, &(struct timeval){ms / 1000, ms % 1000 * 1000});
            return FD_ISSET(ends[0], &set);
        case PSELECT:
            return pselect(ends[0] + 1, &set, nullptr, nullptr, &MS(ms), nullptr);
        case EPOLL_WAIT:
            return epoll_wait(poller, &event, 1, ms);
        case EPOLL_PWAIT:
            return epoll_pwait(poller, &event, 1, ms, nullptr);
        default:
            return RAW(epoll_pwait2, poller, &event, 1, &MS(ms), nullptr, 8L);
    }
}

static void test_polling() {
    int poller = epoll_create1(0);
    pipe(ends);
    OK(epoll_ctl(poller, EPOLL_CTL_ADD, ends[0], &(struct epoll_event){.events = EPOLLIN}));
    for (int method = 0; method < METHODS; method++) {
        long start = read_ms(CLOCK_MONOTONIC);
        CHECK(await_input(method, poller, 3) == 0 && read_ms(CLOCK_MONOTONIC) >= start + 3);
        pthread_t writer = start_thread(write_soon);
        CHECK(await_input(method, poller, HOUR_MS) == 1 && reads(ends[0], "x"));
        CHECK(read_ms(CLOCK_MONOTONIC) < start + HOUR_MS);
        join(writer);
    }
    close(ends[0]);
    FAILS(await_input(PSELECT, poller, 1), EBADF);
}

static void count_soon() {
    nap();
    eventfd_write(ends[0], 5);
}

static void test_eventfd() {
    eventfd_t count;
    ends[0] = eventfd(0, 0);
    pthread_t writer = start_thread(count_soon);
    CHECK(eventfd_read(ends[0], &count) == 0 && count == 5);
    join(writer);
}

int main() {
    for (size_t i = 0; i < sizeof sent; i++)
        sent[i] = i % 251;
    test_pipes();
    test_socket_pairs();
    test_polling();
    test_eventfd();
    OK(socket(AF_UNIX, SOCK_STREAM, 0));
}
