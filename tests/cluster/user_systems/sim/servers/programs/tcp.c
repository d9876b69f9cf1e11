// TCP connections, from bind to close.
#include <netinet/tcp.h>
#include <pthread.h>
#include <sys/sendfile.h>
#include <sys/time.h>
#include <sys/uio.h>

#include "cases.h"

static volatile sig_atomic_t signal_count;

static void count_signal(int) {
    signal_count++;
}

CASE(unconnected) {
    client = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(same(get_name(client), make_address("0.0.0.0", 0)) && !get_peer(client).size);
    FAILS(read(client, buffer, 1), ENOTCONN);
    FAILS(send(client, "x", 1, MSG_NOSIGNAL), EPIPE);
    FAILS(accept(client, nullptr, nullptr), EINVAL);
    FAILS(shutdown(client, SHUT_RDWR), ENOTCONN);
    FAILS(connect_to(socket(AF_INET, SOCK_STREAM, 0), get_name(open_bound(SOCK_STREAM, "127.0.0.1"))), ECONNREFUSED);
}

CASE(nonblocking_connect) {
    start_listener("127.0.0.1");
    client = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    FAILS(connect_to(client, get_name(listener)), EINPROGRESS);
    CHECK(get_port(client) && awaits(client, POLLOUT) && get_option(client, SOL_SOCKET, SO_ERROR) == 0);
    OK(connect_to(client, get_name(listener)));  // reports the result of the first call
    FAILS(connect_to(client, get_name(listener)), EISCONN);
    FAILS(read(client, buffer, 1), EAGAIN);
    CHECK(writes(client, "early") && !close(client) && reads(accept(listener, nullptr, nullptr), "early"));
}

CASE(accept_flags) {
    listener = open_bound(SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, "127.0.0.1");
    OK(listen(listener, 16));
    FAILS(accept(listener, nullptr, nullptr), EAGAIN);
    FAILS(accept4(listener, nullptr, nullptr, 1), EINVAL);
    for (int flagged = 0; flagged < 2; flagged++) {
        dial(get_name(listener));
        CHECK(awaits(listener, POLLIN));
        OK(server = accept4(listener, nullptr, nullptr, flagged ? SOCK_NONBLOCK | SOCK_CLOEXEC : 0));
        CHECK(fcntl(server, F_GETFL) == (flagged ? O_RDWR | O_NONBLOCK : O_RDWR) && fcntl(server, F_GETFD) == flagged);
    }
}

CASE(addresses) {
    start_listener("127.0.0.2");
    client = dial(get_name(listener));
    Address peer = {.size = sizeof peer.v6}, cut = {.size = 4};
    OK(server = accept(listener, &peer.any, &peer.size));
    CHECK(same(peer, get_name(client)) && same(peer, get_peer(server)));
    CHECK(same(peer, make_address("127.0.0.1", get_port(client))));
    CHECK(same(get_name(server), get_name(listener)) && same(get_peer(client), get_name(listener)));
    CHECK(!getsockname(server, &cut.any, &cut.size) && same(cut, make_address("0.0.0.0", get_port(server))));
}

CASE(bind_errors) {
    Address held = get_name(server = open_bound(SOCK_STREAM, "127.0.0.1"));
    FAILS(bind_to(server, make_address("127.0.0.1", 0)), EINVAL);
    client = socket(AF_INET, SOCK_STREAM, 0);
    FAILS(bind(client, &held.any, 4), EINVAL);
    FAILS(bind_to(client, held), EADDRINUSE);
    FAILS(bind_to(open("/dev/null", O_RDONLY), held), ENOTSOCK);
}

static int open_with(int option) {
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    OK(set_option(fd, SOL_SOCKET, option, 1));
    return fd;
}

CASE(reuse_address) {
    listener = open_with(SO_REUSEADDR);
    CHECK(!bind_to(listener, make_address("127.0.0.1", 0)) && !listen(listener, 16));
    connect_pair();
    int next = open_with(SO_REUSEADDR);
    FAILS(bind_to(next, get_name(server)), EADDRINUSE);
    close(listener);  // the connection still holds the port
    FAILS(bind_to(socket(AF_INET, SOCK_STREAM, 0), get_name(server)), EADDRINUSE);
    CHECK(!bind_to(next, get_name(server)) && !listen(next, 16) && writes(client, "x") && reads(server, "x"));
}

CASE(reuse_port) {
    int first = open_with(SO_REUSEPORT);
    CHECK(!bind_to(first, make_address("127.0.0.1", 0)) && !listen(first, 16));
    FAILS(bind_to(open_with(SO_REUSEADDR), get_name(first)), EADDRINUSE);
    listener = open_with(SO_REUSEPORT);
    CHECK(!bind_to(listener, get_name(first)) && !listen(listener, 16) && !close(first));
    connect_pair();
}

CASE(options) {
    const struct {
        int level, name, value;
    } options[] = {{SOL_SOCKET, SO_KEEPALIVE, 1}, {SOL_TCP, TCP_NODELAY, 1}, {SOL_TCP, TCP_KEEPIDLE, 15},
                   {SOL_TCP, TCP_KEEPINTVL, 5},   {SOL_TCP, TCP_KEEPCNT, 3}, {SOL_TCP, TCP_USER_TIMEOUT, 20000}};
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        start_listener("127.0.0.1");
        OK(set_option(listener, options[i].level, options[i].name, options[i].value));
        connect_pair();
        CHECK(get_option(listener, options[i].level, options[i].name) == options[i].value);
        CHECK(get_option(server, options[i].level, options[i].name) == options[i].value);
    }
    CHECK(!get_option(client, SOL_TCP, TCP_NODELAY) && get_option(client, SOL_TCP, TCP_KEEPIDLE) > 0);
    CHECK(get_option(listener, SOL_SOCKET, SO_ACCEPTCONN) && !get_option(server, SOL_SOCKET, SO_ACCEPTCONN));
    CHECK(get_option(server, SOL_SOCKET, SO_TYPE) == SOCK_STREAM && get_option(server, SOL_SOCKET, SO_SNDBUF) > 0);
    CHECK(get_option(server, SOL_SOCKET, SO_DOMAIN) == AF_INET);
}

CASE(large_transfer) {
    static int sent[2 << 20], received[2 << 20];
    for (size_t i = 0; i < sizeof sent / sizeof *sent; i++)
        sent[i] = i;
    connect_pair();
    pid_t child = fork();
    if (!child) _exit(close(server) || write(client, sent, sizeof sent) != sizeof sent);
    close(client);
    CHECK(recv(server, received, sizeof received, MSG_WAITALL) == sizeof received);
    CHECK(!memcmp(sent, received, sizeof sent) && reads(server, "") && succeeds(child));
}

// The reader always leaves data behind, so its buffer must move that data to make room.
CASE(buffer_that_never_empties) {
    enum { COUNT = 4000 };
    int sent[COUNT], received[COUNT];
    connect_pair();
    CHECK(!set_option(client, SOL_TCP, TCP_NODELAY, 1) && write(client, &(int){0}, sizeof(int)) == sizeof(int));
    int sender = client, reader = server;
    // Linux charges a partly read packet in full, which can close the window for good. A high mark grows its buffer.
    set_option(reader, SOL_SOCKET, SO_RCVLOWAT, 1 << 21);
    set_option(reader, SOL_SOCKET, SO_RCVLOWAT, 1);
    connect_pair();  // an overflow would reach the buffer of the next socket
    CHECK(writes(server, "intact") && awaits(client, POLLIN));
    for (int first = 0; first < 150 * COUNT; first += COUNT) {
        for (int i = 0; i < COUNT; i++)
            sent[i] = first + i + 1;
        CHECK(write(sender, sent, sizeof sent) == sizeof sent);
        while (count_unread(reader) <= (int)sizeof received)
            usleep(200);
        CHECK(read(reader, received, sizeof received) == sizeof received);
        CHECK(received[0] == first && !memcmp(received + 1, sent, sizeof sent - sizeof(int)));
    }
    CHECK(reads(client, "intact"));
}

static void reconnect() {
    OK(connect(client, &(struct sockaddr){.sa_family = AF_UNSPEC}, sizeof(struct sockaddr)));
    OK(connect_to(client, get_name(listener)));
    OK(server = accept(listener, nullptr, nullptr));
}

CASE(reconnect_forgets_the_old_connection) {
    connect_pair();
    CHECK(writes(server, "old") && !shutdown(server, SHUT_WR) && awaits(client, POLLRDHUP));
    while (send(client, buffer, sizeof buffer, MSG_DONTWAIT) > 0)
        continue;
    reconnect();
    FAILS(recv(client, buffer, 1, MSG_DONTWAIT), EAGAIN);
    CHECK(!get_option(client, SOL_SOCKET, SO_ERROR) && writes(client, "new") && reads(server, "new"));
    OK(connect(client, &(struct sockaddr){.sa_family = AF_UNSPEC}, sizeof(struct sockaddr)));
    CHECK(get_option(client, SOL_SOCKET, SO_ERROR) == ECONNRESET);
}

CASE(full_backlog_delays_a_connection) {
    start_listener("127.0.0.1");
    dial(get_name(listener));
    dial(get_name(listener));
    CHECK(awaits(listener, POLLIN) && !listen(listener, 0));
    client = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    FAILS(connect_to(client, get_name(listener)), EINPROGRESS);
    CHECK(poll(&(struct pollfd){.fd = client, .events = POLLOUT}, 1, 50) == 0);
    CHECK(accept(listener, nullptr, nullptr) >= 0 && accept(listener, nullptr, nullptr) >= 0);
    CHECK(awaits(client, POLLOUT) && writes(client, "late") && reads(accept(listener, nullptr, nullptr), "late"));
}

CASE(long_backlog) {
    enum { COUNT = 1100 };
    int host_limit = COUNT;
    FILE *setting = fopen("/proc/sys/net/core/somaxconn", "r");
    if (setting && fscanf(setting, "%d", &host_limit) == 1 && host_limit < COUNT) exit(SKIPPED);
    listener = open_bound(SOCK_STREAM | SOCK_NONBLOCK, "127.0.0.1");
    OK(listen(listener, COUNT));
    for (int i = 0; i < COUNT; i++)
        close(dial(get_name(listener)));
    for (int i = 0; i < COUNT; i++)
        CHECK(awaits(listener, POLLIN) && !close(accept(listener, nullptr, nullptr)));
}

CASE(half_close) {
    connect_pair();
    CHECK(writes(client, "request") && !shutdown(client, SHUT_WR));
    FAILS(send(client, "x", 1, MSG_NOSIGNAL), EPIPE);
    CHECK(recv(server, buffer, 100, MSG_WAITALL) == 7 && reads(server, ""));
    CHECK(writes(server, "response") && !close(server) && reads(client, "response") && reads(client, ""));
}

CASE(close_with_unread_data) {
    connect_pair();
    CHECK(writes(server, "error") && awaits(client, POLLIN) && writes(client, "unread") && awaits(server, POLLIN));
    CHECK(!close(server) && awaits(client, POLLHUP) && reads(client, "error"));
    FAILS(read(client, buffer, 1), ECONNRESET);
    CHECK(reads(client, "") && !get_peer(client).size);
}

CASE(write_after_peer_closed) {
    connect_pair();
    signal(SIGPIPE, count_signal);
    CHECK(!close(server) && reads(client, "") && writes(client, "x") && awaits(client, POLLHUP));
    FAILS(send(client, "x", 1, MSG_NOSIGNAL), EPIPE);
    CHECK(signal_count == 0);
    FAILS(write(client, "x", 1), EPIPE);
    CHECK(signal_count == 1);
}

CASE(close_listener_with_queue) {
    start_listener("127.0.0.1");
    client = dial(get_name(listener));
    CHECK(awaits(listener, POLLIN) && !close(listener));
    FAILS(read(client, buffer, 1), ECONNRESET);
}

static void *accept_until_shutdown(void *) {
    FAILS(accept(listener, nullptr, nullptr), EINVAL);
    return nullptr;
}

static void *receive_two_bytes(void *expected) {
    CHECK(recv(server, buffer, 2, MSG_WAITALL) == (long)strlen(expected));
    return nullptr;
}

static bool stays_blocked(pthread_t thread) {
    usleep(5000);
    return pthread_tryjoin_np(thread, nullptr) == EBUSY;
}

CASE(shutdown_wakes_accept_but_dup2_does_not) {
    pthread_t thread;
    start_listener("127.0.0.1");
    int original = dup(listener), other = open_bound(SOCK_STREAM, "127.0.0.1");
    OK(listen(other, 16));  // a thread that starts late blocks on this one
    CHECK(!pthread_create(&thread, nullptr, accept_until_shutdown, nullptr) && stays_blocked(thread));
    CHECK(dup2(other, listener) == listener && stays_blocked(thread));
    CHECK(!shutdown(original, SHUT_RDWR) && !shutdown(other, SHUT_RDWR) && !pthread_join(thread, nullptr));
}

CASE(shutdown_wakes_read) {
    pthread_t thread;
    connect_pair();
    CHECK(!pthread_create(&thread, nullptr, receive_two_bytes, "") && stays_blocked(thread));
    CHECK(!shutdown(server, SHUT_RD) && !pthread_join(thread, nullptr) && writes(server, "x") && reads(client, "x"));
}

CASE(blocked_read_outlives_dup2) {
    pthread_t thread;
    connect_pair();
    CHECK(writes(client, "a") && awaits(server, POLLIN) && !pthread_create(&thread, nullptr, receive_two_bytes, "ab"));
    // Once the first byte is gone, the thread is certain to be inside its call.
    while (count_unread(server))
        usleep(1000);
    CHECK(dup2(open("/dev/null", O_RDONLY), server) == server && stays_blocked(thread));
    CHECK(writes(client, "b") && !pthread_join(thread, nullptr) && reads(client, ""));
}

CASE(receive_flags) {
    connect_pair();
    FAILS(recv(server, buffer, 1, MSG_DONTWAIT), EAGAIN);
    CHECK(read(server, buffer, 0) == 0 && writes(client, "abcdef"));
    CHECK(recv(server, buffer, 2, MSG_PEEK) == 2 && !strcmp(buffer, "ab") && count_unread(server) == 6);
    CHECK(recv(server, buffer, 4, MSG_TRUNC) == 4 && !strcmp(buffer, "ab") && reads(server, "ef"));
}

CASE(vectors) {
    connect_pair();
    struct iovec out[] = {{"a", 1}, {nullptr, 0}, {"bcd", 3}}, in[] = {{buffer, 2}, {buffer + 10, 9}};
    CHECK(writev(client, out, 3) == 4 && readv(server, in, 2) == 4 && !strcmp(buffer + 10, "cd"));
    CHECK(sendmsg(server, &(struct msghdr){.msg_iov = out + 1, .msg_iovlen = 2}, 0) == 3);
    char name[64], control[64];
    struct msghdr message = {name, sizeof name, in, 2, control, sizeof control, -1};
    CHECK(recvmsg(client, &message, 0) == 3 && !strcmp(buffer, "bc"));
    CHECK(!message.msg_namelen && !message.msg_controllen && !message.msg_flags);
}

CASE(send_file) {
    connect_pair();
    char path[] = "file-XXXXXX";
    int file = mkstemp(path);
    off_t offset = 2;
    CHECK(!unlink(path) && pwrite(file, "abcdef", 6, 0) == 6);
    CHECK(sendfile(client, file, &offset, 3) == 3 && offset == 5 && reads(server, "cde"));
    CHECK(sendfile(client, file, nullptr, 100) == 6 && lseek(file, 0, SEEK_CUR) == 6 && reads(server, "abcdef"));
}

CASE(receive_timeout) {
    connect_pair();
    struct timeval timeout = {0, 20000};
    OK(setsockopt(server, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout));
    FAILS(read(server, buffer, 1), EAGAIN);
    CHECK(writes(client, "x") && awaits(server, POLLIN) && recv(server, buffer, 2, MSG_WAITALL) == 1);
    OK(setsockopt(listener, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout));
    FAILS(accept(listener, nullptr, nullptr), EAGAIN);
}

static void write_at_third_signal(int) {
    if (++signal_count == 3) writes(client, "x");
}

CASE(interruptions) {
    connect_pair();
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = write_at_third_signal, .sa_flags = SA_RESTART}, nullptr);
    // The alarm repeats, since a single one could arrive before the call that it should interrupt.
    setitimer(ITIMER_REAL, &(struct itimerval){{0, 2000}, {0, 2000}}, nullptr);
    CHECK(reads(server, "x"));
    OK(setsockopt(server, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){10, 0}, sizeof(struct timeval)));
    FAILS(read(server, buffer, 1), EINTR);  // a call with a timeout never restarts
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = count_signal}, nullptr);
    FAILS(read(client, buffer, 1), EINTR);
    FAILS(accept(listener, nullptr, nullptr), EINTR);
}

CASE(duplicates) {
    connect_pair();
    int copy = dup(server);
    CHECK(!ioctl(server, FIONBIO, &(int){1}) && !close(server));
    FAILS(read(copy, buffer, 1), EAGAIN);
    CHECK(writes(copy, "x") && reads(client, "x") && !close(copy) && reads(client, ""));
}

CASE(exec) {
    connect_pair();
    int closing = server, observer = client;
    connect_pair();
    CHECK(!fcntl(closing, F_SETFD, FD_CLOEXEC) && !fcntl(client, F_SETFD, FD_CLOEXEC));
    pid_t child = fork();
    if (!child) {
        CHECK(dup2(server, STDIN_FILENO) >= 0 && dup2(server, STDOUT_FILENO) >= 0);
        OK(execl("/bin/sh", "sh", "-c", "read line; echo $line", nullptr));
    }
    CHECK(!close(closing) && !close(server) && reads(observer, ""));
    CHECK(writes(client, "x\n") && reads(client, "x\n") && reads(client, "") && succeeds(child));
}
