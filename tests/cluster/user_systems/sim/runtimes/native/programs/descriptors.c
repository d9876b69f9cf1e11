// Copying, closing and locking descriptors.
#include "check.h"

static void test_copies() {
    int ends[2], unread;
    CHECK(pipe(ends) == 0 && ends[0] == 3 && ends[1] == 4);
    int output = dup(1);
    dup2(ends[1], 1);
    puts("redirected");
    dup2(output, 1);
    CHECK(ioctl(ends[0], FIONREAD, &unread) == 0 && unread == 11 && reads(ends[0], "redirected\n"));
    CHECK(fcntl(ends[0], F_GETFL) == O_RDONLY);
    CHECK(ioctl(ends[0], FIONBIO, &(int){1}) == 0 && fcntl(ends[0], F_GETFL) == O_NONBLOCK);
    CHECK(fcntl(1, F_DUPFD_CLOEXEC, 100) == 100 && fcntl(100, F_GETFD) == FD_CLOEXEC);
    CHECK(dprintf(open("/dev/stdout", O_WRONLY), "reopened\n") > 0);
    CHECK(!isatty(1) && errno == ENOTTY);
    FAILS(dup3(1, 1, 0), EINVAL);
    FAILS(lseek(1, 0, SEEK_SET), ESPIPE);
    FAILS(fsync(1), EINVAL);

    OK(RAW(close_range, 3, ~0U, 0));
    FAILS(write(100, "x", 1), EBADF);
    int closed = 0;
    for (int fd = 3; fd < 5000; fd++)
        closed += close(fd) == 0;
    CHECK(closed == 0);
}

static void await_flock() {
    close(3);
    int fd = open("lock", O_RDWR);
    CHECK(flock(fd, LOCK_EX) == 0 && reads(fd, "released"));
}

static void find_owner() {
    struct flock lock = {.l_type = F_WRLCK};
    FAILS(fcntl(3, F_SETLK, &lock), EAGAIN);
    CHECK(fcntl(3, F_GETLK, &lock) == 0 && lock.l_pid == getppid());
}

static void await_record_lock() {
    int fd = open("lock", O_RDWR);
    CHECK(fcntl(fd, F_SETLKW, &(struct flock){.l_type = F_WRLCK}) == 0 && reads(fd, "released"));
}

static void release_for(void (*waiter)()) {
    pid_t child = start_child(waiter);
    nap();
    write(3, "released", 8);
    close(3);
    CHECK(finish(child) == 0);
}

static void test_locks() {
    CHECK(creat("lock", 0600) == 3 && flock(3, LOCK_EX) == 0);
    FAILS(flock(open("lock", O_RDONLY), LOCK_SH | LOCK_NB), EAGAIN);
    release_for(await_flock);
    CHECK(creat("lock", 0600) == 3 && fcntl(3, F_SETLK, &(struct flock){.l_type = F_WRLCK}) == 0);
    CHECK(finish(start_child(find_owner)) == 0);
    release_for(await_record_lock);
}

int main() {
    test_copies();
    test_locks();
}
