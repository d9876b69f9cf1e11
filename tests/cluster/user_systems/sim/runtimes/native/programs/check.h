// What the test programs share. Each prints one line per check, and must print the same however slowly it runs.
#pragma once

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <setjmp.h>
#include <signal.h>
#include <spawn.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CHECK(condition) printf("%s %s: %s\n", (condition) ? "ok" : "FAILED", __func__, #condition)
#define OK(call) printf("%s %s: %s\n", (long)(call) >= 0 ? "ok" : "FAILED", __func__, #call)
#define FAILS(call, error) CHECK((long)(call) == -1 && errno == error)
// For a result that depends on the kernel or the file system
#define SHOW(call) show(#call, call)
// For a system call that the C library would replace by another
#define RAW(name, ...) syscall(SYS_##name, ##__VA_ARGS__)

#define MS(count) ((struct timespec){(count) / 1000, (count) % 1000 * 1000000L})
#define HOUR_MS 3600000

static inline void show(const char *call, long result) {
    printf("%s = %ld\n", call, result < 0 ? -errno : result);
}

[[gnu::constructor]] static void set_up() {
    setvbuf(stdout, nullptr, _IOLBF, 0);
    if (chdir(getenv("FAULTLINE_DATA"))) abort();
}

static inline long read_ms(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

static inline struct timespec after_ms(clockid_t clock, long delay) {
    long end = read_ms(clock) + delay;
    return MS(end);
}

static inline void nap() {
    nanosleep(&MS(2), nullptr);
}

static inline void *call_function(void *function) {
    ((void (*)())function)();
    return nullptr;
}

static inline pthread_t start_thread(void (*function)()) {
    pthread_t thread;
    if (pthread_create(&thread, nullptr, call_function, function)) abort();
    return thread;
}

static inline void join(pthread_t thread) {
    if (pthread_join(thread, nullptr)) abort();
}

static inline pid_t start_child(void (*function)()) {
    pid_t child = fork();
    if (child < 0) abort();  // -1 must never reach kill
    if (child) return child;
    function();
    _exit(0);
}

// Return a child's exit code, or its negated signal.
static inline int finish(pid_t child) {
    int status;
    if (waitpid(child, &status, 0) != child) abort();
    return WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
}

static inline void wait_forever() {
    for (;;)
        pause();
}

// Block or unblock one signal, and return it as a set.
static inline sigset_t mask(int how, int signal) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, signal);
    pthread_sigmask(how, &set, nullptr);
    return set;
}

static inline void handle(int signal, void (*handler)(int, siginfo_t *, void *), int flags) {
    sigaction(signal, &(struct sigaction){.sa_sigaction = handler, .sa_flags = SA_SIGINFO | flags}, nullptr);
}

static atomic_int signal_count;
static siginfo_t last_signal;

static inline void count_signal(int, siginfo_t *info, void *) {
    last_signal = *info;
    signal_count++;
}

// Send SIGALRM repeatedly, since a single one could arrive before the call that it should interrupt. 0 stops it.
static inline void repeat_alarm(long ms) {
    setitimer(ITIMER_REAL, &(struct itimerval){{0, ms * 1000}, {0, ms * 1000}}, nullptr);
}

static inline void create_file(const char *path, const char *text) {
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0700);
    if (fd < 0 || write(fd, text, strlen(text)) < 0) abort();
    close(fd);
}

// Return whether one read returns this text.
static inline bool reads(int fd, const char *text) {
    char buffer[100] = "";
    return read(fd, buffer, sizeof buffer - 1) >= 0 && !strcmp(buffer, text);
}

// Send a descriptor through a socket pair, and return the copy that arrives.
static inline int pass_descriptor(int fd) {
    int pair[2];
    struct {
        _Alignas(struct cmsghdr) char header[sizeof(struct cmsghdr)];
        int fd;
    } control = {.fd = fd};
    struct iovec part = {&(char){}, 1};
    struct msghdr message = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
    *CMSG_FIRSTHDR(&message) =
        (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof fd), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    socketpair(AF_UNIX, SOCK_DGRAM, 0, pair);
    return sendmsg(pair[1], &message, 0) == 1 && recvmsg(pair[0], &message, 0) == 1 ? control.fd : -1;
}
