// Signals and faults.
#include "check.h"

static int ends[2];
static sigjmp_buf escape;

static void test_delivery() {
    handle(SIGUSR1, count_signal, 0);
    CHECK(kill(getpid(), SIGUSR1) == 0 && last_signal.si_code == SI_USER && last_signal.si_pid == getpid());
    CHECK(RAW(tkill, gettid(), SIGUSR1) == 0 && signal_count == 2);
    siginfo_t info = {.si_code = SI_QUEUE, .si_value.sival_int = 5};
    CHECK(RAW(rt_tgsigqueueinfo, getpid(), gettid(), SIGUSR1, &info) == 0 && last_signal.si_value.sival_int == 5);
    handle(SIGUSR1, count_signal, SA_RESETHAND);
    CHECK(raise(SIGUSR1) == 0 && signal(SIGUSR1, SIG_DFL) == SIG_DFL);
    FAILS(signal(SIGKILL, SIG_IGN), EINVAL);
    FAILS(kill(getpid(), 65), EINVAL);
}

static int count_deliveries(int signal) {
    handle(signal, count_signal, 0);
    mask(SIG_BLOCK, signal);
    for (int i = 0; i < 3; i++)
        sigqueue(getpid(), signal, (union sigval){i});
    signal_count = 0;
    mask(SIG_UNBLOCK, signal);
    return signal_count;
}

static void test_masks() {
    CHECK(count_deliveries(SIGUSR1) == 1 && last_signal.si_value.sival_int == 0);
    CHECK(count_deliveries(SIGRTMIN) == 3 && last_signal.si_value.sival_int == 2);
    sigset_t none = {};
    sigset_t blocked = mask(SIG_BLOCK, SIGUSR1);
    FAILS(sigtimedwait(&blocked, nullptr, &MS(1)), EAGAIN);
    raise(SIGUSR1);
    FAILS(sigsuspend(&none), EINTR);
    raise(SIGUSR1);
    FAILS(pselect(0, nullptr, nullptr, nullptr, nullptr, &none), EINTR);
    raise(SIGUSR1);
    CHECK(sigtimedwait(&blocked, nullptr, &MS(0)) == SIGUSR1);
    mask(SIG_BLOCK, SIGWINCH);  // ignored by default, so it interrupts nothing
    raise(SIGWINCH);
    CHECK(ppoll(nullptr, 0, &MS(1), &none) == 0);
}

static void take_one_signal() {
    sigset_t awaited = mask(SIG_BLOCK, SIGRTMIN);
    int signal;
    CHECK(sigwait(&awaited, &signal) == 0 && signal == SIGRTMIN);
}

static void test_two_receivers() {
    mask(SIG_BLOCK, SIGRTMIN);
    pthread_t threads[] = {start_thread(take_one_signal), start_thread(take_one_signal)};
    nap();
    for (int i = 0; i < 2; i++)
        kill(getpid(), SIGRTMIN);
    for (int i = 0; i < 2; i++)
        join(threads[i]);
}

static void write_at_third(int, siginfo_t *, void *) {
    if (++signal_count == 3) write(ends[1], "x", 1);
}

static void test_interruptions() {
    char byte;
    struct timespec left;
    pipe(ends);
    handle(SIGALRM, count_signal, 0);
    repeat_alarm(2);
    FAILS(read(ends[0], &byte, 1), EINTR);
    FAILS(pause(), EINTR);
    repeat_alarm(0);
    signal_count = 0;
    handle(SIGALRM, write_at_third, SA_RESTART);
    repeat_alarm(2);
    CHECK(reads(ends[0], "x"));
    FAILS(poll(nullptr, 0, -1), EINTR);
    CHECK(nanosleep(&MS(HOUR_MS), &left) == -1 && left.tv_sec > 3000);
    repeat_alarm(0);
}

static void unprotect(int, siginfo_t *info, void *) {
    mprotect(info->si_addr, 1, PROT_READ | PROT_WRITE);
}

static void skip_instruction(int, siginfo_t *, void *context) {
    greg_t *saved = ((ucontext_t *)context)->uc_mcontext.gregs;
    saved[REG_RIP] += 2;
    saved[REG_RAX] = 42;
    __asm__ volatile("xorps %%xmm0, %%xmm0" : : : "xmm0");
}

static void leave_overflow(int, siginfo_t *, void *) {
    stack_t stack;
    CHECK(sigaltstack(nullptr, &stack) == 0 && stack.ss_flags == SS_ONSTACK);
    siglongjmp(escape, 1);
}

static void overflow() {
    setrlimit(RLIMIT_STACK, &(struct rlimit){1 << 20, 1 << 20});
    for (;;)
        *(volatile char *)__builtin_alloca(1000) = 0;
}

static void test_faults() {
    CHECK(finish(start_child(abort)) == -SIGABRT);
    volatile char *page = mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    handle(SIGSEGV, unprotect, 0);
    CHECK(++*page == 1);
    CHECK(finish(start_child(overflow)) == -SIGSEGV);  // the handler has no stack

    long edited;
    double preserved = 1.5;
    handle(SIGILL, skip_instruction, 0);
    __asm__ volatile("ud2" : "=a"(edited), "+Yz"(preserved));  // in %rax and %xmm0
    CHECK(edited == 42 && preserved == 1.5);

    static char stack[1 << 16];
    OK(sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, nullptr));
    handle(SIGSEGV, leave_overflow, SA_ONSTACK);
    if (!sigsetjmp(escape, 1)) overflow();
}

int main() {
    prctl(PR_SET_DUMPABLE, 0);
    test_delivery();
    test_masks();
    test_two_receivers();
    test_interruptions();
    test_faults();
}
