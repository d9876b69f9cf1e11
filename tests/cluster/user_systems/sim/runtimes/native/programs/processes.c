// Children, groups, exec and scripts.
#include "check.h"

static sem_t *shared;
static int ends[2];

static void post_and_exit() {
    nap();
    sem_post(shared);
    _exit(3);
}

static void test_waits() {
    siginfo_t info;
    sigset_t exits = mask(SIG_BLOCK, SIGCHLD);
    pid_t child = start_child(post_and_exit);
    OK(sem_wait(shared));
    CHECK(sigwaitinfo(&exits, &info) == SIGCHLD && info.si_pid == child && info.si_code == CLD_EXITED);
    CHECK(waitid(P_PID, child, &info, WEXITED | WNOWAIT) == 0 && info.si_status == 3);
    CHECK(finish(child) == 3);
    FAILS(wait(nullptr), ECHILD);

    child = start_child(wait_forever);
    CHECK(waitpid(child, nullptr, WNOHANG) == 0);
    CHECK(kill(child, SIGKILL) == 0 && finish(child) == -SIGKILL);
    if (!(child = vfork())) _exit(4);
    CHECK(finish(child) == 4);
    if (!(child = RAW(fork))) _exit(5);
    CHECK(finish(child) == 5);

    signal(SIGCHLD, SIG_IGN);
    start_child(nap);
    FAILS(wait(nullptr), ECHILD);
    signal(SIGCHLD, SIG_DFL);
}

static void test_groups() {
    if (setsid() != getpid()) abort();
    CHECK(getsid(0) == getpid() && getpgrp() == getpid());
    FAILS(setsid(), EPERM);
    FAILS(setpgid(0, 0), EPERM);
    pid_t leader = start_child(wait_forever);
    pid_t member = start_child(wait_forever);
    CHECK(setpgid(leader, 0) == 0 && setpgid(member, leader) == 0 && getpgid(member) == leader);
    OK(kill(-leader, SIGTERM));
    CHECK(finish(leader) == -SIGTERM && finish(member) == -SIGTERM);
}

static void die_with_parent() {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    sem_post(shared);
    wait_forever();
}

static void watch_parent() {
    pid_t parent = getppid();
    sem_post(shared);
    while (getppid() == parent)
        continue;
    write(ends[1], "orphan", 6);
}

static void abandon_children() {
    start_child(die_with_parent);
    start_child(watch_parent);
    sem_wait(shared);
    sem_wait(shared);
}

static void test_orphans() {
    pipe(ends);
    CHECK(finish(start_child(abandon_children)) == 0);
    close(ends[1]);
    CHECK(reads(ends[0], "orphan") && reads(ends[0], ""));
}

static void execute_link() {
    handle(SIGUSR1, count_signal, 0);
    signal(SIGUSR2, SIG_IGN);
    mask(SIG_BLOCK, SIGHUP);
    raise(SIGHUP);
    alarm(3600);
    dup2(1, 20);
    dup3(1, 21, O_CLOEXEC);
    setrlimit(RLIMIT_AS, &(struct rlimit){1 << 29, 1 << 29});
    execl("./alias", "first", "second", nullptr);
    abort();
}

static void execute_from_thread() {
    join(start_thread(execute_link));
}

static int check_after_exec(char **arguments) {
    char name[16];
    sigset_t pending;
    CHECK(!strcmp(arguments[0], "first") && gettid() == getpid());
    CHECK(!strcmp((char *)getauxval(AT_EXECFN), "./alias"));
    CHECK(prctl(PR_GET_NAME, name) == 0 && !strcmp(name, "alias"));
    CHECK(signal(SIGUSR1, SIG_DFL) == SIG_DFL && signal(SIGUSR2, SIG_DFL) == SIG_IGN);
    CHECK(sigpending(&pending) == 0 && sigismember(&pending, SIGHUP) && alarm(0) > 0);
    CHECK(close(20) == 0 && close(21) == -1);
    return 6;
}

static int spawn(char *path) {
    pid_t child;
    errno = posix_spawn(&child, path, nullptr, nullptr, (char *[]){path, "an argument", nullptr}, environ);
    return errno ? -1 : finish(child);
}

static void test_exec() {
    char path[PATH_MAX];
    OK(symlink(realpath("/proc/self/exe", path), "alias"));
    CHECK(finish(start_child(execute_from_thread)) == 6);
    create_file("script", "#! /bin/sh -e \necho \"$0\" \"$@\" | cat; false; exit 9\n");
    create_file("nested", "#!./script two words\n");
    create_file("loop", "#!./loop\n");
    create_file("text", "no program\n");
    CHECK(spawn("./script") == 1 && spawn("./nested") == 1);
    FAILS(spawn("./loop"), ELOOP);
    FAILS(spawn("./text"), ENOEXEC);
    FAILS(spawn("./absent"), ENOENT);
    FAILS(spawn("."), EACCES);
}

int main(int count, char **arguments) {
    if (count > 1) return check_after_exec(arguments);
    shared = mmap(nullptr, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    sem_init(shared, 1, 0);
    test_groups();
    test_waits();
    test_orphans();
    test_exec();
}
