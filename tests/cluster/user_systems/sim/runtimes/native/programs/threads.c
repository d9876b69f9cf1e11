// Threads, futexes, and loops that never wait.
#include <linux/futex.h>
#include <xmmintrin.h>

#include "check.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_barrier_t barrier;
static sem_t ping, pong;
static atomic_bool is_done;
static int total, word, other_word;
static __thread int own_total;

static void add() {
    _MM_SET_ROUNDING_MODE(_MM_ROUND_UP);
    pthread_barrier_wait(&barrier);
    for (; own_total < 10; own_total++) {
        pthread_mutex_lock(&mutex);
        int seen = total;
        sched_yield();
        total = seen + 1;
        pthread_mutex_unlock(&mutex);
    }
    CHECK(gettid() != getpid() && _MM_GET_ROUNDING_MODE() == _MM_ROUND_UP);
}

static void test_locks() {
    pthread_barrier_init(&barrier, nullptr, 3);
    pthread_t threads[] = {start_thread(add), start_thread(add), start_thread(add)};
    for (int i = 0; i < 3; i++)
        join(threads[i]);
    CHECK(total == 30 && own_total == 0 && _MM_GET_ROUNDING_MODE() == _MM_ROUND_NEAREST);

    pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
    struct timespec deadline = after_ms(CLOCK_REALTIME, 3);
    pthread_mutex_lock(&mutex);
    CHECK(pthread_cond_timedwait(&condition, &mutex, &deadline) == ETIMEDOUT);
}

static void await_word() {
    RAW(futex, &word, FUTEX_WAIT_BITSET_PRIVATE, 0, nullptr, nullptr, 1);
}

static void test_futexes() {
    FAILS(RAW(futex, &word, FUTEX_WAIT, 1, nullptr), EAGAIN);
    FAILS(RAW(futex, &word, FUTEX_WAIT, 0, &MS(1)), ETIMEDOUT);
    FAILS(RAW(futex, &word, FUTEX_WAIT, 0, &MS(-1)), EINVAL);
    pthread_t waiter = start_thread(await_word);
    while (!RAW(futex, &word, FUTEX_CMP_REQUEUE_PRIVATE, 0, 1L, &other_word, 0))
        nap();
    CHECK(RAW(futex, &word, FUTEX_WAKE_PRIVATE, 1) == 0);
    CHECK(RAW(futex, &other_word, FUTEX_WAKE_BITSET_PRIVATE, 1, nullptr, nullptr, 2) == 0);
    CHECK(RAW(futex, &other_word, FUTEX_WAKE_PRIVATE, 5) == 1);
    join(waiter);
}

static void test_cancellation() {
    pthread_t thread = start_thread(wait_forever);
    void *result;
    nap();
    pthread_cancel(thread);
    CHECK(pthread_join(thread, &result) == 0 && result == PTHREAD_CANCELED);
}

static void finish_soon() {
    nap();
    is_done = true;
}

static void echo() {
    while (!sem_wait(&ping))
        sem_post(&pong);
}

static int exchange() {
    sem_post(&ping);
    return sem_wait(&pong);
}

static bool lets_time_pass(int (*step)()) {
    is_done = false;
    pthread_t timer = start_thread(finish_soon);
    while (!is_done)
        step();
    return pthread_join(timer, nullptr) == 0;
}

static void test_busy_loops() {
    CHECK(lets_time_pass(sched_yield));
    CHECK(lets_time_pass(getpid));
    sem_init(&ping, 0, 0);
    sem_init(&pong, 0, 0);
    pthread_detach(start_thread(echo));
    CHECK(lets_time_pass(exchange));
}

static void exit_soon() {
    nap();
    _exit(7);
}

static void end_main_thread() {
    start_thread(exit_soon);
    pthread_exit(nullptr);
}

int main() {
    CHECK(finish(start_child(end_main_thread)) == 7);
    test_locks();
    test_futexes();
    test_cancellation();
    test_busy_loops();
}
