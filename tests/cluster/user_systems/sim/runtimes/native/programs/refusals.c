// Does what the argument names, and then fails. This runs only in the runtime.
#include <linux/futex.h>
#include <sys/inotify.h>
#include <sys/sendfile.h>

#include "check.h"

#define CASE(name) if (!strcmp(arguments[1], name))
#define REPEAT(count, call)         \
    for (int i = 0; i < count; i++) \
    call

static void lock_robust_mutex() {
    static pthread_mutex_t mutex;
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
    pthread_mutex_init(&mutex, &attributes);
    pthread_mutex_lock(&mutex);
}

static void use_large_stack() {
    setrlimit(RLIMIT_STACK, &(struct rlimit){64 << 20, 64 << 20});
    REPEAT(16000, *(volatile char *)__builtin_alloca(1000) = 0);
}

static void execute_removed_file() {
    int copy = dup2(memfd_create("program", 0), 9);
    for (int source = open("/bin/true", O_RDONLY); sendfile(copy, source, nullptr, 1 << 20) > 0;)
        continue;
    execl("/proc/self/fd/9", "true", nullptr);
}

static void execute_foreign_program() {
    create_file("foreign", "\177ELF\1");
    execl("foreign", "foreign", nullptr);
}

static void execute_long_script() {
    static char *words[70001];
    REPEAT(70000, words[i] = "");
    create_file("script", "#!/bin/sh\n");
    execv("script", words);
}

// The runtime runs the parent until it waits, so these threads never use their common stack.
static void add_thread() {
    static char stack[4096];
    RAW(clone, CLONE_VM | CLONE_FS | CLONE_FILES | CLONE_SIGHAND | CLONE_THREAD, stack + sizeof stack);
}

static void add_zombie() {
    if (!vfork()) _exit(0);
}

int main(int, char **arguments) {
    timer_t timer;
    int word = 0;
    struct sockaddr address = {AF_UNIX, "absent"};
    sigset_t blocked = mask(SIG_BLOCK, SIGRTMIN);
    void *invalid = mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    CASE("threads") REPEAT(9000, add_thread());
    CASE("processes") REPEAT(300, add_zombie());
    CASE("files") REPEAT(5000, dup(0));
    CASE("timers") REPEAT(2000, timer_create(CLOCK_MONOTONIC, nullptr, &timer));
    CASE("signalfds") REPEAT(2000, signalfd(-1, &blocked, 0));
    CASE("signals") REPEAT(2000, raise(SIGRTMIN));
    CASE("stack") use_large_stack();
    CASE("arguments") execute_long_script();

    CASE("unsupported call") inotify_init1(0);
    CASE("optional call") RAW(io_uring_setup, 0, nullptr);
    CASE("newer call") syscall(999);
    CASE("bind") bind(socket(AF_UNIX, SOCK_STREAM, 0), &address, sizeof address);
    CASE("connect") connect(socket(AF_UNIX, SOCK_STREAM, 0), &address, sizeof address);
    CASE("sendto") sendto(socket(AF_UNIX, SOCK_DGRAM, 0), "", 0, 0, &address, sizeof address);
    CASE("setsockopt") setsockopt(socket(AF_UNIX, SOCK_DGRAM, 0), SOL_SOCKET, SO_TIMESTAMP, &(int){1}, sizeof(int));
    CASE("clone") RAW(clone, CLONE_FILES | SIGCHLD, nullptr);
    CASE("futex") RAW(futex, &word, FUTEX_LOCK_PI, 0, nullptr);
    CASE("fcntl") fcntl(0, F_SETOWN, getpid());
    CASE("ioctl") ioctl(0, 2 /* FIGETBSZ */, &word);
    CASE("prctl") prctl(PR_SET_TSC, PR_TSC_ENABLE);
    CASE("renameat2") RAW(renameat2, AT_FDCWD, "a", AT_FDCWD, "b", 2 /* RENAME_EXCHANGE */);
    CASE("stop") raise(SIGSTOP);
    CASE("parent") kill(getppid(), SIGWINCH);
    CASE("other limits") prlimit(getppid(), RLIMIT_CORE, nullptr, nullptr);
    CASE("CPU timer") timer_create(CLOCK_PROCESS_CPUTIME_ID, nullptr, &timer);
    CASE("robust mutex") join(start_thread(lock_robust_mutex));
    CASE("passed timerfd") pass_descriptor(timerfd_create(CLOCK_MONOTONIC, 0));
    CASE("named pipe") open("../fifo", O_RDONLY);
    CASE("terminal") posix_openpt(O_RDWR | O_NOCTTY);
    CASE("removed program") finish(start_child(execute_removed_file));
    CASE("foreign program") finish(start_child(execute_foreign_program));

    CASE("invalid result") RAW(clock_gettime, CLOCK_REALTIME, invalid);
    CASE("invalid path") RAW(open, invalid, O_RDONLY);
    CASE("invalid buffer") RAW(write, 1, invalid, 1);

    CASE("own fault") * (volatile char *)invalid = 0;
    CASE("own abort") abort();
    return 1;
}
