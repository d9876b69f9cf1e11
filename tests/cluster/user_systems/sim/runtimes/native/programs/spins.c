// Loops that wait without a system call, and computations that look like them. With an argument, it prints values that
// depend on the instructions at which they were preempted.
#include "check.h"

static volatile int flag, phase;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_spinlock_t spin_lock;
static int prints_values;

static void pass_phases() {
    while (!flag)
        phase = (phase + 1) % 5;
}

static void poll_flag_under_mutex() {
    while (!flag) {
        pthread_mutex_lock(&mutex);
        pthread_mutex_unlock(&mutex);
    }
}

static void poll_clock_under_mutex() {
    while (!flag) {
        pthread_mutex_lock(&mutex);
        read_ms(CLOCK_MONOTONIC);
        pthread_mutex_unlock(&mutex);
    }
}

static void poll_under_spin_lock() {
    while (!flag) {
        pthread_spin_lock(&spin_lock);
        pthread_spin_unlock(&spin_lock);
    }
}

static void poll_file() {
    while (!flag)
        access("/", F_OK);
}

static void test_loop_lets_others_run(void (*loop)()) {
    flag = 0;
    pthread_t thread = start_thread(loop);
    for (int i = 0; i < 8; i++) {
        nanosleep(&MS(1), nullptr);
        pthread_mutex_lock(&mutex);
        pthread_spin_lock(&spin_lock);
        if (prints_values) printf("phase %d at %ld\n", phase, read_ms(CLOCK_MONOTONIC));
        pthread_spin_unlock(&spin_lock);
        pthread_mutex_unlock(&mutex);
    }
    flag = 1;
    CHECK(pthread_join(thread, nullptr) == 0);
}

static void set_flag(int) {
    flag = 1;
}

static void test_signal_ends_spin_in_child() {
    fflush(stdout);
    if (!fork()) {
        flag = 0;
        signal(SIGALRM, set_flag);
        ualarm(1000, 0);
        pass_phases();
        _exit(7);
    }
    int status;
    CHECK(wait(&status) > 0 && WEXITSTATUS(status) == 7);
}

// The registers and flags of these loops repeat. If one were parked, nothing would wake it.
#define COUNT_DOWN(instruction, counter, operand)                   \
    counter = 40000000L << 8;                                       \
    __asm__ volatile("1: " instruction ", " operand "; jnz 1b"      \
                     : "+m"(counter)                                \
                     : "r"(256L), "r"((long)&counter - 8 * 256 - 3) \
                     : "cc");                                       \
    CHECK(counter == 0)

static void test_counting_in_memory_is_no_spin() {
    static long global;
    static __thread long per_thread;
    long local;
    COUNT_DOWN("subq $256", global, "%0");
    COUNT_DOWN("subq %1", per_thread, "%0");
    COUNT_DOWN("subq %1", local, "3(%2,%1,8)");
}

int main(int count, char **) {
    prints_values = count > 1;
    pthread_spin_init(&spin_lock, 0);
    test_counting_in_memory_is_no_spin();
    test_loop_lets_others_run(pass_phases);
    test_loop_lets_others_run(poll_flag_under_mutex);
    test_loop_lets_others_run(poll_clock_under_mutex);
    test_loop_lets_others_run(poll_under_spin_lock);
    test_loop_lets_others_run(poll_file);
    test_signal_ends_spin_in_child();
}
