// What the socket programs share. Without an argument, each lists its cases; with a name, it runs that case.
// A case must pass however slowly it runs, and may send only to loopback ports that it holds.
#pragma once

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(condition) ((condition) ? (void)0 : fail(__FILE__, __LINE__, #condition))
#define OK(call) CHECK((long)(call) >= 0)
#define FAILS(call, error) CHECK((long)(call) == -1 && errno == error)
#define CASE(name)                                         \
    static void test_##name();                             \
    [[gnu::constructor]] static void add_##name() {        \
        static Case entry = {#name, test_##name, nullptr}; \
        entry.next = cases;                                \
        cases = &entry;                                    \
    }                                                      \
    static void test_##name()

enum { SKIPPED = 77, TIMEOUT_MS = 10000, ALL_EVENTS = POLLIN | POLLPRI | POLLOUT | POLLRDHUP };

typedef struct Case {
    const char *name;
    void (*run)();
    struct Case *next;
} Case;

typedef struct {
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    };
    socklen_t size;
} Address;

static Case *cases;
static int listener, client, server;
static char buffer[1 << 16];

[[noreturn]] static void fail(const char *file, int line, const char *text) {
    printf("FAILED %s:%d: %s (errno: %s)\n", basename(file), line, text, strerror(errno));
    exit(1);
}

static inline Address make_address(const char *host, int port) {
    Address v4 = {.v4 = {.sin_family = AF_INET, .sin_port = htons(port)}, .size = sizeof v4.v4};
    Address v6 = {.v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)}, .size = sizeof v6.v6};
    if (inet_pton(AF_INET, host, &v4.v4.sin_addr)) return v4;
    CHECK(inet_pton(AF_INET6, host, &v6.v6.sin6_addr));
    return v6;
}

static inline Address get_name(int fd) {
    Address name = {.size = sizeof name.v6};
    OK(getsockname(fd, &name.any, &name.size));
    return name;
}

// Return the peer's address, which has size 0 after ENOTCONN.
static inline Address get_peer(int fd) {
    Address name = {.size = sizeof name.v6};
    if (getpeername(fd, &name.any, &name.size) && errno == ENOTCONN) name.size = 0;
    return name;
}

static inline int get_port(int fd) {
    return ntohs(get_name(fd).v4.sin_port);
}

static inline bool same(Address a, Address b) {
    return a.size == b.size && !memcmp(&a, &b, a.size);
}

static inline int bind_to(int fd, Address address) {
    return bind(fd, &address.any, address.size);
}

static inline int connect_to(int fd, Address address) {
    return connect(fd, &address.any, address.size);
}

static inline int set_option(int fd, int level, int name, int value) {
    return setsockopt(fd, level, name, &value, sizeof value);
}

static inline int get_option(int fd, int level, int name) {
    int value = -1;
    OK(getsockopt(fd, level, name, &value, &(socklen_t){sizeof value}));
    return value;
}

static inline int count_unread(int fd) {
    int count = -1;
    OK(ioctl(fd, FIONREAD, &count));
    return count;
}

static inline int open_bound(int type, const char *host) {
    Address address = make_address(host, 0);
    int fd = socket(address.any.sa_family, type, 0);
    OK(bind_to(fd, address));
    return fd;
}

static inline int dial(Address address) {
    int fd = socket(address.any.sa_family, SOCK_STREAM, 0);
    OK(connect_to(fd, address));
    return fd;
}

static inline void start_listener(const char *host) {
    listener = open_bound(SOCK_STREAM, host);
    OK(listen(listener, 16));
}

// Connect a new `client` to a new `server`, starting a listener if there is none.
static inline void connect_pair() {
    if (!listener) start_listener("127.0.0.1");
    client = dial(get_name(listener));
    OK(server = accept(listener, nullptr, nullptr));
}

static inline void require_ipv6() {
    if (bind_to(socket(AF_INET6, SOCK_STREAM, 0), make_address("::1", 0))) exit(SKIPPED);
}

static inline bool awaits(int fd, short event) {
    struct pollfd entry = {.fd = fd, .events = event};
    if (poll(&entry, 1, TIMEOUT_MS) != 1) return false;
    // poll can see half of a state change. FIONREAD waits for the socket's lock, and so for the other half.
    ioctl(fd, FIONREAD, &(int){0});
    return poll(&entry, 1, 0) == 1 && (entry.revents & event);
}

static inline bool writes(int fd, const char *text) {
    return write(fd, text, strlen(text)) == (long)strlen(text);
}

// Return whether one read returns this text.
static inline bool reads(int fd, const char *text) {
    return read(fd, buffer, sizeof buffer) == (long)strlen(text) && !memcmp(buffer, text, strlen(text));
}

static inline bool succeeds(pid_t child) {
    int status;
    return child > 0 && waitpid(child, &status, 0) == child && status == 0;
}

int main(int argc, char **argv) {
    for (const Case *entry = cases; entry; entry = entry->next) {
        if (argc == 1) {
            puts(entry->name);
        } else if (!strcmp(argv[1], entry->name)) {
            entry->run();
            return 0;
        }
    }
    if (argc > 1) fail(__FILE__, __LINE__, "unknown case");
}
