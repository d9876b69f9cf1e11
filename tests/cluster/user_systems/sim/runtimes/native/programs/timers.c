// Alarms, POSIX timers, timerfd and signalfd.
#include "check.h"

#define ONCE(ms) (&(struct itimerspec){.it_value = MS(ms)})
#define EVERY(ms) (&(struct itimerspec){MS(ms), MS(ms)})

static int timer_fd;

static void test_alarms() {
    struct itimerval left;
    sigset_t alarms = mask(SIG_BLOCK, SIGALRM);
    CHECK(alarm(3600) == 0 && getitimer(ITIMER_REAL, &left) == 0 && left.it_value.tv_sec > 3000);
    CHECK(alarm(0) > 3000 && alarm(0) == 0);
    FAILS(setitimer(9, &left, nullptr), EINVAL);
    long start = read_ms(CLOCK_MONOTONIC);
    repeat_alarm(2);
    for (int i = 0; i < 3; i++)
        CHECK(sigwaitinfo(&alarms, nullptr) == SIGALRM);
    CHECK(read_ms(CLOCK_MONOTONIC) >= start + 6);
    repeat_alarm(0);
}

static void post(union sigval value) {
    sem_post(value.sival_ptr);
}

static void test_posix_timers() {
    timer_t timer;
    siginfo_t info;
    struct itimerspec left;
    sigset_t signals = mask(SIG_BLOCK, SIGRTMIN);
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGRTMIN, .sigev_value = {7}};
    FAILS(timer_create(99, &event, &timer), EINVAL);
    OK(timer_create(CLOCK_MONOTONIC, &event, &timer));
    OK(timer_settime(timer, 0, EVERY(1), nullptr));
    nanosleep(&MS(5), nullptr);
    CHECK(sigwaitinfo(&signals, &info) == SIGRTMIN && info.si_code == SI_TIMER && info.si_value.sival_int == 7);
    CHECK(info.si_overrun >= 4 && timer_getoverrun(timer) == info.si_overrun);
    CHECK(timer_gettime(timer, &left) == 0 && left.it_interval.tv_nsec == 1000000);
    OK(timer_delete(timer));
    FAILS(timer_gettime(timer, &left), EINVAL);

    static sem_t fired;
    sem_init(&fired, 0, 0);
    event = (struct sigevent){.sigev_notify = SIGEV_THREAD, .sigev_value.sival_ptr = &fired};
    event.sigev_notify_function = post;
    OK(timer_create(CLOCK_REALTIME, &event, &timer));
    OK(timer_settime(timer, TIMER_ABSTIME, &(struct itimerspec){.it_value = after_ms(CLOCK_REALTIME, 3)}, nullptr));
    OK(sem_wait(&fired));
}

static long read_count(int fd) {
    long count;
    return read(fd, &count, sizeof count) < 0 ? -1 : count;
}

static void arm_timer() {
    timerfd_settime(timer_fd, 0, ONCE(2), nullptr);
}

static void test_timerfd() {
    struct itimerspec left;
    int original = timerfd_create(CLOCK_MONOTONIC, 0);
    timer_fd = dup(original);
    close(original);
    CHECK(finish(start_child(arm_timer)) == 0 && read_count(timer_fd) == 1);
    CHECK(timerfd_gettime(timer_fd, &left) == 0 && left.it_value.tv_nsec == 0);
    fcntl(timer_fd, F_SETFL, O_NONBLOCK);
    FAILS(read_count(timer_fd), EAGAIN);

    int poller = epoll_create1(0);
    struct epoll_event event = {.events = EPOLLIN | EPOLLET};
    epoll_ctl(poller, EPOLL_CTL_ADD, timer_fd, &event);
    for (int i = 0; i < 2; i++) {
        arm_timer();
        CHECK(epoll_wait(poller, &event, 1, -1) == 1 && epoll_wait(poller, &event, 1, 0) == 0);
    }
    OK(timerfd_settime(timer_fd, 0, &(struct itimerspec){{0, 1000}, {0, 1000}}, nullptr));
    CHECK(nanosleep(&MS(20), nullptr) == 0 && read_count(timer_fd) >= 20000);
    close(timer_fd);
}

static void test_signalfd() {
    struct signalfd_siginfo info;
    sigset_t exits = mask(SIG_BLOCK, SIGCHLD);
    int fd = signalfd(-1, &exits, SFD_NONBLOCK);
    struct pollfd readable = {.fd = fd, .events = POLLIN};
    FAILS(read(fd, &info, sizeof info), EAGAIN);
    pid_t child = start_child(nap);
    CHECK(poll(&readable, 1, -1) == 1 && read(fd, &info, sizeof info) == sizeof info);
    CHECK(info.ssi_signo == SIGCHLD && (pid_t)info.ssi_pid == child && finish(child) == 0);
    sigset_t others = mask(SIG_BLOCK, SIGUSR1);
    CHECK(raise(SIGUSR1) == 0 && poll(&readable, 1, 0) == 0);
    CHECK(RAW(signalfd, fd, &others, 8) == fd && poll(&readable, 1, 0) == 1);
}

int main() {
    test_alarms();
    test_timerfd();
    test_signalfd();
    test_posix_timers();
}
