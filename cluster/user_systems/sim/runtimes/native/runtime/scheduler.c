// Decides which thread runs, and ends the node's turn when none can.
//
// The kernel's scheduler cannot be replayed, so it never gets a choice. All threads of a process share one real thread,
// and a switch between them only changes stacks. Real processes pass the turn through a real futex. A thread runs until
// it enters the runtime, usually by a system call. If the call has to wait, `block` records the reason and the
// deadline, and runs another thread. The running thread's own state is READY.
//
// For example, thread A reads messages, and thread B waits for work on a futex. A tick at 1000 ms brings a message:
//
//   1. `feed_stdin` makes A ready. A reads the message and wakes B, which becomes READY but does not run yet.
//   2. A reads again, and blocks in AWAITS_IO. `choose_next_thread` returns B, whose futex call now returns.
//   3. B sleeps for 50 ms, in AWAITS_TIME. No thread is ready, so `begin_next_turn` reports that the node is idle
//      until 1050 ms, and waits for the simulator. It does so on B's stack: the scheduler has no thread of its own.
//   4. At the tick for 1050 ms, `expire_waits` makes B ready, and its sleep returns.
//
// Without preemption, A would always finish before B starts, which hides races. In a run with stalls, `maybe_stall` can
// therefore suspend A in step 1. A thread that polls would stop time forever, so `sleep_if_busy` makes it wait.
// spins.c finds the loops that never enter the runtime.
//
// Invariant: random choices depend on the seed and the tick's time, not on earlier turns, which shrinking may remove.
#include <linux/futex.h>

#include "runtime.h"

// switch_stack(save, load) pushes the registers that a C function must preserve, and pops them from the other stack.
// fork_onto_stack(flags, load) creates a real process, which continues as if it had switched to that stack.
__asm__(
    ".text\n"
    ".globl switch_stack, fork_onto_stack\n"
    "switch_stack:\n"
    "  push %rbp; push %rbx; push %r12; push %r13; push %r14; push %r15\n"
    "  mov %rsp, (%rdi)\n"
    "  mov %rsi, %rsp\n"
    "load_registers:\n"
    "  pop %r15; pop %r14; pop %r13; pop %r12; pop %rbx; pop %rbp\n"
    "  ret\n"
    "fork_onto_stack:\n"
    "  mov $56, %eax\n"  // clone
    "  syscall\n"
    "  test %rax, %rax\n"
    "  jz load_registers\n"
    "  ret\n");

// Return a stack pointer below `top` from which switch_stack returns into `function`.
void *prepare_stack(void *top, void (*function)()) {
    void **stack = (void **)((long)top & -16L) - 2;  // aligned as after a call
    *stack = function;
    return stack - 6;
}

void wake_thread(Thread *thread, long result) {
    ASSERT(thread->process);  // a free slot has none
    thread->state = READY;
    thread->wait_result = result;
    thread->queue_position = node->next_queue_position++;
}

// The kernel keeps pipes, locks and epoll sets. After any change to one, each waiting thread checks its own again.
void wake_io_waiters() {
    node->progress++;
    EACH_THREAD (thread) {
        if (thread->state == AWAITS_IO) wake_thread(thread, 0);
    }
}

// End the waits that have timed out, and return the next deadline.
static Nanos expire_waits() {
    Nanos next = expire_timers();
    EACH_THREAD (thread) {
        if (thread->state == FREE || thread->state == READY) continue;
        if (thread->deadline <= node->now) {
            wake_thread(thread, -ETIMEDOUT);
        } else {
            next = MIN(next, thread->deadline);
        }
    }
    return next;
}

// The JVM's interpreter counts the rounds of a loop, so a spin has a cycle only once it is compiled. These threads
// therefore run before all others, and are never stalled or preempted.
static bool is_java_compiler(const Thread *thread) {
    return skip_prefix(thread->name, "C1 Compiler") || skip_prefix(thread->name, "C2 Compiler");
}

// Return a random ready thread in a run with stalls, and otherwise the one that has been ready longest.
static Thread *choose_ready_thread() {
    Thread *chosen = nullptr;
    int count = 0;
    EACH_THREAD (thread) {
        if (thread->state != READY || thread->process->is_suspended || thread->process->is_stopped) continue;
        if (is_java_compiler(thread) && thread->call.number != SYS_sched_yield) return thread;
        count++;
        if (!chosen) {
            chosen = thread;
        } else if (settings->stall_percent ? random_below(count) == 0
                                           : thread->queue_position < chosen->queue_position) {
            chosen = thread;
        }
    }
    return chosen;
}

static bool wake_busy_threads() {
    bool has_woken = false;
    EACH_THREAD (thread) {
        bool may_end_polling = thread->state == BUSY && thread->seen_progress != node->progress;
        bool may_end_spin = thread->state == SPINNING && thread->spin.seen_activity != node->activity;
        if (!may_end_polling && !may_end_spin) continue;
        wake_thread(thread, 0);
        has_woken = true;
    }
    return has_woken;
}

static void begin_next_turn(Nanos wake) {
    bool is_interrupted = false;
    bool is_polling = false;
    EACH_THREAD (thread) {
        is_interrupted |= thread->state == STALLED || (thread->state == READY && !thread->process->is_stopped);
        is_polling |= thread->state == BUSY || thread->state == READY;
    }
    Nanos tick = await_tick(wake, is_interrupted);
    if (!is_polling) node->batch_time = MAX(0, node->batch_time - time_until(tick));
    if (tick != node->tick) node->stall_count = 0;
    node->has_ticked = true;
    node->call_count = 0;
    node->tick = tick;
    node->now = MAX(node->now, tick);
    node->schedule_rng = (uint64_t)settings->seed + tick;
    feed_stdin();
}

static Thread *choose_next_thread() {
    for (;;) {
        Nanos wake = expire_waits();
        Thread *thread = choose_ready_thread();
        if (thread) return thread;
        if (feed_stdin() || wake_busy_threads()) continue;
        if (wake < node->tick + settings->run_ahead) {
            node->now = wake;
        } else {
            begin_next_turn(wake);
        }
    }
}

// Choose the next thread. If it belongs to another process, give that the turn and return true. The caller must then
// leave the node's state alone.
bool pass_turn(const Process *own) {
    node->thread = choose_next_thread();
    Process *next = current_process();
    if (next == own) return false;
    ASSERT(!next->has_turn && !next->is_zombie);
    __atomic_store_n(&next->has_turn, 1, __ATOMIC_SEQ_CST);
    KERNEL(futex, &next->has_turn, FUTEX_WAKE, 1);
    return true;
}

void await_turn(Process *own) {
    for (int value; (value = __atomic_exchange_n(&own->has_turn, 0, __ATOMIC_SEQ_CST)) != 1;) {
        if (value) {
            offer_own_copy(own, value);
        } else {
            KERNEL(futex, &own->has_turn, FUTEX_WAIT, 0);
        }
    }
    ASSERT(current_process() == own);  // otherwise two processes are running
}

// Run the chosen thread of this process. Return when `own` is chosen again.
void switch_from(Thread *own) {
    if (node->thread != own) switch_stack(&own->stack_pointer, node->thread->stack_pointer);
    ASSERT(node->thread == own);
    end_if_killed();
}

// Unlike `block`, this also waits while a signal is pending.
long suspend(ThreadState state, Nanos deadline) {
    Thread *own = node->thread;
    Process *process = own->process;
    ASSERT(own->state == READY);
    own->state = state;
    own->deadline = deadline;
    own->queue_position = node->next_queue_position++;
    if (pass_turn(process)) await_turn(process);
    switch_from(own);
    return own->wait_result;
}

// Block the current thread. Return 0 if it was woken, -ETIMEDOUT, or -EINTR if it must handle a signal.
long block(ThreadState state, Nanos deadline) {
    Thread *own = node->thread;
    if (has_interrupting_signal()) return -EINTR;
    if (deadline <= node->now) {
        count_empty_poll();
        return -ETIMEDOUT;
    }
    bool is_short = deadline - node->now < settings->short_wait;
    own->short_wait_count = is_short ? own->short_wait_count + 1 : 0;
    if (own->short_wait_count > settings->short_waits_max) deadline = node->now + settings->short_wait;
    own->stall_count = own->poll_count = own->query_count = own->busy_sleep = 0;
    node->progress++;
    return suspend(state, deadline);
}

void count_empty_poll() {
    node->thread->poll_count += settings->empty_poll_weight;
}

// Count *queries*: polls that useful work also makes in large numbers, such as clock reads.
void count_queries(int count) {
    node->thread->poll_count += count;
    node->thread->query_count += count;
}

// Notice a loop that keeps reading the same status, as when it waits for a file to change. The call has succeeded.
void count_repeated_query(const Call *call) {
    static const int queries[] = {SYS_stat, SYS_lstat, SYS_newfstatat, SYS_statx, SYS_access, SYS_getpid, SYS_gettid};
    uint64_t hash = 0;
    for (size_t i = 0; i < LENGTH(queries); i++) {
        if (call->number == queries[i]) hash = call->number;
    }
    if (hash && *call->rule->arguments) {
        const char *path = (const char *)call->arguments[*call->rule->arguments == 'd'];
        for (; path && *path; path++)
            hash = hash * 257 + *path;
    }
    // This is no surer a sign than a clock read: mktime, for one, checks /etc/localtime in every call.
    if (hash && hash == node->thread->last_query) count_queries(1);
    node->thread->last_query = hash;
}

static void report_busy_thread(Thread *thread) {
    if (thread->is_reported_busy) return;
    thread->is_reported_busy = true;
    char name[2 * NAME_BYTES];
    report("\"type\":\"spin\",\"number\":%ld,\"thread\":\"%s\"", (long)thread->id - thread->process->id,
           encode_base64(name, thread->name));
}

// A batch that timestamps each item looks like a loop that waits for a deadline, but long sleeps would make it miss its
// own. So a loop that mostly makes queries counts as a batch, until the node has used up its allowance for those.
static bool charge_as_batch(const Thread *thread) {
    if (thread->query_count < thread->poll_count / 2 || node->batch_time >= settings->batch_time_max) return false;
    node->batch_time += thread->query_count * settings->clock_read;
    return true;
}

// Let time pass in a loop that polls without ever waiting. The sleep ends early if anything else happens.
void sleep_if_busy() {
    Thread *own = node->thread;
    if (own->poll_count < settings->busy_polls) return;
    if (is_java_compiler(own)) {
        own->poll_count = own->query_count = 0;
        return;
    }
    if (charge_as_batch(own)) own->busy_sleep = 0;
    own->poll_count = own->query_count = 0;
    // With slow growth, a loop that waits for a deadline overshoots it by at most a quarter.
    own->busy_sleep = MIN(MAX(own->busy_sleep * 5 / 4, settings->busy_sleep_min), settings->busy_sleep_max);
    if (own->busy_sleep == settings->busy_sleep_max || node->batch_time >= settings->batch_time_max) {
        report_busy_thread(own);
    }
    own->seen_progress = node->progress;
    node->call_count += settings->preemption_calls;
    if (suspend(BUSY, node->now + own->busy_sleep) == -ETIMEDOUT) own->process->cpu_time += own->busy_sleep;
    own->busy_until = node->now + settings->busy_sleep_max;
}

// Suspend a thread whose loop only another thread can end.
void suspend_spinner(bool is_new_cycle) {
    Thread *own = node->thread;
    if (is_new_cycle) {  // on its way there, it may have ended another thread's loop
        node->activity++;
        node->progress++;
        node->call_count += settings->preemption_calls;
        own->spin.sleep = 0;
    }
    report_busy_thread(own);
    own->spin.seen_activity = node->activity;
    // One spinner can be parked with a lock on which another spins, so they keep moving, ever more rarely.
    own->spin.sleep = MIN(MAX(own->spin.sleep * 2, settings->busy_sleep_min), settings->busy_sleep_max);
    Nanos start = node->now;
    Nanos deadline = NEVER;
    EACH_THREAD (other) {
        if (other->state != SPINNING) continue;
        deadline = start + own->spin.sleep;
        other->deadline = MIN(other->deadline, deadline);
    }
    suspend(SPINNING, deadline);
    own->process->cpu_time += node->now - start;
    own->busy_until = node->now + settings->busy_sleep_max;
}

// Let a thread that has just been woken from a futex run first, if it might otherwise never get its chance.
void yield_after_wake() {
    // A loop that polls under a lock is always preempted while it holds the lock.
    bool should_yield = node->now < node->thread->busy_until;
    EACH_THREAD (other)
        should_yield |= other->state == READY && is_java_compiler(other);
    if (should_yield && !is_java_compiler(node->thread)) suspend(READY, NEVER);
}

// Let time pass in a node that is never idle although no thread polls, as when two threads keep waking each other.
void end_long_turn() {
    if (++node->call_count < settings->turn_calls_max) return;
    begin_next_turn(node->now + settings->busy_sleep_max);
    suspend(READY, NEVER);
}

long emulate_sched_yield() {
    count_empty_poll();
    suspend(READY, NEVER);
    return 0;
}

// Suspend the current thread in the middle of its work. The node's state may be inconsistent meanwhile.
void interrupt_thread(Nanos duration) {
    suspend(STALLED, node->now + duration);
}

static bool is_stall_skipped(long number) {
    for (int i = 0; i < settings->skipped_stall_count; i++) {
        if (settings->skipped_stalls[i].tick == node->tick && settings->skipped_stalls[i].number == number) return true;
    }
    return false;
}

// Sometimes suspend the current thread briefly, as the kernel's scheduler would.
void maybe_stall() {
    Thread *own = node->thread;
    if (!settings->stall_percent || !node->has_ticked || node->thread_slots == 1) return;
    if (own->stall_count >= settings->stalls_max || random_below(100) >= settings->stall_percent) return;
    if (is_java_compiler(own)) return;
    own->stall_count++;
    double share = random_below(1000) / 1000.0;
    Nanos duration = MICROSECOND + share * share * share * settings->stall_max;  // most are short
    if (is_stall_skipped(++node->stall_count)) return;
    char name[2 * NAME_BYTES];
    report("\"type\":\"stall\",\"number\":%ld,\"call\":\"%s\",\"thread\":\"%s\"", node->stall_count,
           current_call_name(), encode_base64(name, own->name));
    interrupt_thread(duration);
}
