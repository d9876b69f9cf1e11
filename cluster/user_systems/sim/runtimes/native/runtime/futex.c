// Futexes, on which every language builds its locks, condition variables and channels.
#include <linux/futex.h>

#include "runtime.h"

static Thread *find_first_waiter(const int *address, unsigned bits) {
    Thread *first = nullptr;
    EACH_THREAD (thread) {
        if (thread->state != AWAITS_FUTEX || thread->process != current_process()) continue;
        if (thread->futex != address || !(thread->futex_bits & bits)) continue;
        if (!first || thread->queue_position < first->queue_position) first = thread;
    }
    return first;
}

long wake_futex(const int *address, int limit, unsigned bits) {
    int count = 0;
    for (Thread *waiter; count < limit && (waiter = find_first_waiter(address, bits)); count++)
        wake_thread(waiter, 0);
    return count;
}

// Another process can map the same memory at any page. Wake every waiter that might share it, since the users of a
// futex must tolerate spurious wake-ups.
static long wake_other_processes(const int *address) {
    long count = 0;
    EACH_THREAD (thread) {
        if (thread->state != AWAITS_FUTEX || !thread->is_futex_shared || thread->process == current_process()) continue;
        if ((long)thread->futex % PAGE_BYTES != (long)address % PAGE_BYTES) continue;
        wake_thread(thread, 0);
        count++;
    }
    return count;
}

static long wake(const int *address, int limit, unsigned bits, bool is_shared) {
    long count = wake_futex(address, limit, bits) + (is_shared ? wake_other_processes(address) : 0);
    if (!count) node->thread->poll_count++;
    return MIN(count, limit);
}

static long requeue(const int *address, const int *target, int limit) {
    int count = 0;
    for (Thread *waiter; address != target && count < limit && (waiter = find_first_waiter(address, ~0U)); count++) {
        waiter->futex = target;
    }
    return count;
}

static long await_futex(const int *address, int expected, unsigned bits, bool is_shared, Nanos deadline) {
    if (*address != expected) return -EAGAIN;
    Thread *own = node->thread;
    own->futex = address;
    own->futex_bits = bits;
    own->is_futex_shared = is_shared;
    long result = block(AWAITS_FUTEX, deadline);
    own->is_deadline_a_date = false;
    if (result == 0) maybe_stall();
    return deadline == NEVER ? allow_restart(result) : result;
}

long emulate_futex(const int *address, int operation, int value, const struct timespec *timeout, const int *target,
                   int extra) {
    bool is_shared = !(operation & FUTEX_PRIVATE_FLAG);
    int clock = (operation & FUTEX_CLOCK_REALTIME) ? CLOCK_REALTIME : CLOCK_MONOTONIC;
    int command = operation & FUTEX_CMD_MASK;
    long count;
    switch (command) {
        case FUTEX_WAIT:
            if (!is_valid_time(timeout)) return -EINVAL;
            return await_futex(address, value, ~0U, is_shared, deadline_after(timeout));
        case FUTEX_WAIT_BITSET:
            if (!is_valid_time(timeout)) return -EINVAL;
            node->thread->is_deadline_a_date = is_wall_clock(clock);
            return await_futex(address, value, extra, is_shared, deadline_at(clock, timeout));
        case FUTEX_WAKE:
        case FUTEX_WAKE_BITSET:
            count = wake(address, MAX(value, 1), command == FUTEX_WAKE ? -1 : extra, is_shared);
            if (count) yield_after_wake();
            maybe_stall();
            return count;
        case FUTEX_REQUEUE:
        case FUTEX_CMP_REQUEUE:
            if (command == FUTEX_CMP_REQUEUE && *address != extra) return -EAGAIN;
            count = wake(address, value, ~0U, is_shared);
            return count + requeue(address, target, (long)timeout);  // here, that argument is a count
        default:
            refuse_option(command);
    }
}
