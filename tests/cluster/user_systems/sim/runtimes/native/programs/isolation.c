// What the simulated host hides or replaces. This runs only in the runtime.
#include <sys/un.h>

#include "check.h"

static void test_kernel_files() {
    FAILS(open("/proc/uptime", O_RDONLY), ENOENT);
    FAILS(open("/./proc/uptime", O_RDONLY), ENOENT);
    FAILS(openat(open("/", O_DIRECTORY), "proc/uptime", O_RDONLY), ENOENT);
    FAILS(open("/proc/loadavg", O_WRONLY), EACCES);
    FAILS(creat("/proc/self/new", 0600), EACCES);
    FAILS(mkdir("/proc/self/new", 0700), EACCES);
}

// Writing to the real pipe, and the simulator's reads of it, would show in its size and in polls.
static void test_output_is_always_empty() {
    int seen = 0;
    for (int i = 0; i < 20; i++) {
        int unread;
        fprintf(stderr, "%65535s\n", "");
        ioctl(STDERR_FILENO, FIONREAD, &unread);
        seen += unread;
    }
    CHECK(seen == 0);
}

int main() {
    char name[HOST_NAME_MAX];
    struct rlimit limit;
    CHECK(gethostname(name, sizeof name) == 0 && !strcmp(name, "n0"));
    if (strcmp(name, "n0")) abort();
    CHECK(sysconf(_SC_NPROCESSORS_ONLN) == 4 && umask(0) == 022);
    CHECK(getrlimit(RLIMIT_SIGPENDING, &limit) == 0 && limit.rlim_cur == RLIM_INFINITY);
    CHECK(sleep(60) == 0 && clock() < CLOCKS_PER_SEC);
    OK(kill(getppid(), 0));
    struct sockaddr_un daemon = {AF_UNIX, "/var/run/nscd/absent"};
    FAILS(connect(-1, (struct sockaddr *)&daemon, sizeof daemon), ENOENT);
    FAILS(RAW(clone3, nullptr, 0), ENOSYS);
    FAILS(RAW(rseq, nullptr, 0, 0, 0), ENOSYS);
    create_file("a", "cached");
    FAILS(RAW(preadv2, open("a", O_RDONLY), &(struct iovec){name, 1}, 1, 0L, 0L, 8 /* RWF_NOWAIT */), EOPNOTSUPP);
    sync();  // on a real kernel, these would wait for every program's writes
    OK(syncfs(open("a", O_RDONLY)));
    test_kernel_files();
    sleep(1);  // an exit in the same turn would be attributed to the missing files
    test_output_is_always_empty();
}
