// The host's description, limits and memory.
#include <sys/personality.h>
#include <sys/sysinfo.h>
#include <sys/utsname.h>

#include "check.h"

static void test_description() {
    struct utsname names;
    struct sysinfo info;
    CHECK(uname(&names) == 0 && !strcmp(names.sysname, "Linux") && !strcmp(names.machine, "x86_64"));
    CHECK(sysinfo(&info) == 0 && info.uptime > 0 && info.freeram < info.totalram);
    OK(personality(0xffffffff));
    OK(open("/proc/meminfo", O_RDONLY));
}

static void test_scheduling() {
    cpu_set_t cpus;
    struct sched_param priority = {.sched_priority = 1};
    CHECK(sched_getaffinity(0, sizeof cpus, &cpus) == 0 && CPU_ISSET(sched_getcpu(), &cpus));
    OK(sched_setaffinity(0, sizeof cpus, &cpus));
    CHECK(RAW(sched_getparam, 0, &priority) == 0 && priority.sched_priority == 0);
    OK(RAW(sched_setparam, 0, &priority));
    int policy = RAW(sched_getscheduler, 0);
    OK(RAW(sched_setscheduler, 0, policy, &priority));
    OK(setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0)));
    OK(RAW(ioprio_get, 1 /* IOPRIO_WHO_PROCESS */, 0));
    OK(RAW(ioprio_set, 1, 0, 0));
}

static void test_limits() {
    struct rlimit limit;
    OK(RAW(setrlimit, RLIMIT_NOFILE, &(struct rlimit){100, 200}));
    CHECK(getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur == 100);
    CHECK(RAW(getrlimit, RLIMIT_NOFILE, &limit) == 0 && limit.rlim_max == 200);
    FAILS(setrlimit(RLIMIT_NOFILE, &(struct rlimit){200, 100}), EINVAL);
    FAILS(getrlimit(99, &limit), EINVAL);
}

static void test_memory() {
    char *end = (char *)RAW(brk, nullptr);
    CHECK((char *)RAW(brk, end + 9000) == end + 9000 && end[8999] == 0 && (char *)RAW(brk, end) == end);
    CHECK(mlock(&end, 1) == 0 && RAW(mlock2, &end, 1, 0) == 0 && munlock(&end, 1) == 0);
    CHECK(mlockall(MCL_FUTURE) == 0 && munlockall() == 0);

    OK(setrlimit(RLIMIT_STACK, &(struct rlimit){1 << 20, 1 << 20}));
    pthread_attr_t attributes;
    void *stack;
    size_t size;
    CHECK(pthread_getattr_np(pthread_self(), &attributes) == 0 &&
          pthread_attr_getstack(&attributes, &stack, &size) == 0);
    CHECK((size_t)((char *)&size - (char *)stack) < size);
#ifdef __GLIBC__  // musl measures the mapping, which the runtime creates at its full size
    CHECK(size <= 1 << 20);
#endif
    OK(mprotect((void *)((long)&size & -4096), 1, PROT_READ | PROT_WRITE | PROT_GROWSDOWN));
}

int main() {
    test_description();
    test_scheduling();
    test_limits();
    test_memory();
}
