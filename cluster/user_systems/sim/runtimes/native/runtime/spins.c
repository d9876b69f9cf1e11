// Preempts a thread that loops without a system call, at an instruction that is the same in every run.
//
// A real timer finds such a thread, which is then single-stepped. If its registers go twice through the same *cycle* of
// states, both rounds have written the same memory, so it would repeat them forever. It then does not matter how many
// rounds it had made when the timer fired. For example, thread A spins on a flag that B sets after a sleep:
//
//   1. SEARCHING finds a cycle of three steps: load, test and jump.
//   2. APPROACHING goes on to a step that depends only on the cycle, and `park` suspends A there. Time can now pass.
//   3. Whenever other threads have run, RECHECKING takes A through one round. If that is the same, A is parked again.
//   4. After B has set the flag, the round differs, and A runs freely.
//
// A loop that counts or allocates has no cycle. It cannot be told from a long computation, and ends as a hang.
//
// Invariant: neither the timers nor a search that fails change anything that the program or the scheduler reads.
#include "runtime.h"

enum {
    STATUS_FLAGS = 0xcd5,
    PUSH_FLAGS = 0x9c,  // an instruction
    STEPS_MAX = 1 << 15,
    // A step takes about 10 µs, so the searches slow a long computation by a few percent.
    STEPS_PER_TICK = 24,
    // A thread that has spun is likely to spin again, so it gets the fast timer after this many of its next calls.
    SUSPECT_CALLS = 200,
    // A search would disturb a user who steps in gdb, so the first one waits until the node seems to hang.
    DEBUGGED_TICKS_MIN = 64,
};
constexpr Nanos SLOW_TICK = 10 * MILLISECOND;  // of CPU time
constexpr Nanos FAST_TICK = 50 * MICROSECOND;  // of real time, because the kernel checks CPU timers too rarely
constexpr uint64_t HASH_FACTOR = 0x9e3779b97f4a7c15;

typedef enum { RUNNING, SEARCHING, APPROACHING, RECHECKING } StepMode;

typedef struct {
    uint64_t hash;
    uint64_t address;
    long border;  // how many of the steps that end here equal the first steps, as in Knuth-Morris-Pratt
} Step;

// Each real process has its own copy of these three. Only the running thread is ever stepped.
static Step steps[STEPS_MAX];

static struct {
    StepMode mode;
    long count, limit;
    gregset_t before;  // the registers before the current step
    uint64_t sum;      // of the rechecked steps' hashes
    bool is_new_cycle;
} stepper;

static struct {
    int slow_timer, fast_timer;
    long quiet_ticks;  // of the slow timer, since the program last left the runtime
    Nanos fast_delay;  // 0 unless the fast timer is meant for the running thread
    long longest_period;
} watch;

static uint64_t mix(uint64_t hash, uint64_t value) {
    hash = (hash ^ value) * HASH_FACTOR;
    return hash ^ (hash >> 29);
}

static uint64_t hash_step(const ucontext_t *context) {
    const greg_t *saved = context->uc_mcontext.gregs;
    uint64_t hash = mix(0, saved[REG_EFL] & STATUS_FLAGS);
    for (int i = 0; i <= REG_RIP; i++)
        hash = mix(hash, saved[i]);
    fpregset_t floats = context->uc_mcontext.fpregs;
    for (const uint64_t *word = (uint64_t *)floats->_st; word < (uint64_t *)(floats->_xmm + 16); word++)
        hash = mix(hash, *word);
    return mix(hash, read_changed_operand(stepper.before));
}

static void take_step(greg_t *saved) {
    memcpy(stepper.before, saved, sizeof stepper.before);
    saved[REG_EFL] |= TRAP_FLAG;
}

static void begin_steps(greg_t *saved, StepMode mode, long limit) {
    stepper.mode = mode;
    stepper.count = stepper.sum = 0;
    stepper.limit = MIN(limit, STEPS_MAX);
    take_step(saved);
}

// Stop stepping. Every way into the runtime calls this first.
void end_steps(greg_t *saved) {
    if (stepper.mode == RUNNING) return;
    stepper.mode = RUNNING;
    saved[REG_EFL] &= ~TRAP_FLAG;
}

static void set_fast_timer(Nanos delay) {
    watch.fast_delay = delay;
    KERNEL(timer_settime, watch.fast_timer, 0, &(struct itimerspec){.it_value = to_timespec(delay)});
}

[[noreturn]] static void park(ucontext_t *context) {
    Thread *own = node->thread;
    end_steps(context->uc_mcontext.gregs);
    own->context = context;
    own->spin.parked_at = context->uc_mcontext.gregs[REG_RIP];
    own->spin.suspect_calls = SUSPECT_CALLS;
    suspend_spinner(stepper.is_new_cycle);
    resume_program();
}

// Park the thread at a random step, counted from the one that is `distance` ahead. At a fixed step, it might always
// hold a lock, or be where Go cannot switch goroutines.
static void approach(ucontext_t *context, long distance) {
    Spin *spin = &node->thread->spin;
    distance = (distance + next_random(&spin->rng) % spin->period) % spin->period;
    stepper.is_new_cycle = stepper.mode == SEARCHING;
    if (!distance) park(context);
    begin_steps(context->uc_mcontext.gregs, APPROACHING, distance);
}

// Return the same step of a cycle wherever the search began: the one from which its addresses have the lowest rolling
// hash. The registers only break ties, because an unused one can hold a value from the real host.
static long find_first_step(long period) {
    uint64_t hash = 0;
    uint64_t power = 1;
    for (long i = 0; i < period; i++) {
        hash = (hash + steps[i].address) * HASH_FACTOR;
        power *= HASH_FACTOR;
    }
    long first = 0;
    uint64_t lowest = hash;
    for (long i = 1; i < period; i++) {
        hash = (hash + steps[i - 1].address * (1 - power)) * HASH_FACTOR;
        if (hash < lowest || (hash == lowest && steps[i].hash < steps[first].hash)) {
            first = i;
            lowest = hash;
        }
    }
    return first;
}

// Record a step, and return the shortest period of all steps so far.
static long record_step(const ucontext_t *context) {
    long last = stepper.count - 1;
    uint64_t hash = hash_step(context);
    long border = last ? steps[last - 1].border : 0;
    while (border && steps[border].hash != hash)
        border = steps[border - 1].border;
    if (last && steps[border].hash == hash) border++;
    steps[last] = (Step){hash, context->uc_mcontext.gregs[REG_RIP], border};
    return stepper.count - border;
}

static uint64_t sum_steps(long count) {
    uint64_t sum = 0;
    for (long i = 0; i < count; i++)
        sum += steps[i].hash;
    return sum;
}

static void give_up(greg_t *saved) {
    end_steps(saved);
    // The thread may still be on its way into a cycle.
    if (watch.fast_delay && watch.fast_delay < SLOW_TICK) set_fast_timer(watch.fast_delay * 4);
}

static void search(ucontext_t *context) {
    long period = record_step(context);
    Spin *spin = &node->thread->spin;
    // One round is enough for the thread's previous cycle, which has been seen to repeat.
    bool is_known = period == spin->period && stepper.count == period + 1 && sum_steps(period) == spin->sum;
    if (!is_known && stepper.count <= 2 * period) {
        if (stepper.count == stepper.limit) give_up(context->uc_mcontext.gregs);
        return;
    }
    spin->period = period;
    spin->sum = sum_steps(period);
    watch.longest_period = MAX(watch.longest_period, period);
    approach(context, find_first_step(period));  // after whole rounds, the thread is at step 0 again
}

static void recheck(ucontext_t *context) {
    stepper.sum += hash_step(context);
    if (stepper.count < stepper.limit) return;
    if (stepper.sum == node->thread->spin.sum) {
        approach(context, 0);
    } else {
        end_steps(context->uc_mcontext.gregs);
        set_fast_timer(FAST_TICK);
    }
}

// Handle a SIGTRAP. Return false if it is the program's own.
bool follow_step(const siginfo_t *info, ucontext_t *context) {
    greg_t *saved = context->uc_mcontext.gregs;
    if (info->si_code != TRAP_TRACE || stepper.mode == RUNNING) return false;
    if (*(const uint8_t *)stepper.before[REG_RIP] == PUSH_FLAGS) *(long *)saved[REG_RSP] &= ~TRAP_FLAG;
    stepper.count++;
    if (is_runtime_code(saved[REG_RIP])) {  // the vDSO, which counts polls by itself
        give_up(saved);
    } else if (stepper.mode == SEARCHING) {
        search(context);
    } else if (stepper.mode == RECHECKING) {
        recheck(context);
    } else if (stepper.count == stepper.limit) {
        park(context);
    }
    if (stepper.mode != RUNNING) take_step(saved);
    return true;
}

static bool is_debugged() {
    char status[512] = "";
    long fd = KERNEL(open, "/proc/self/status", O_RDONLY);
    KERNEL(read, fd, status, sizeof status - 1);
    KERNEL(close, fd);
    for (const char *cursor = status; *cursor; cursor++) {
        if (skip_prefix(cursor, "TracerPid:")) return take_number(&cursor);
    }
    return false;
}

// Begin a search if it is due. While a thread keeps computing, the searches become rarer and longer.
void follow_spin_timer(const siginfo_t *info, greg_t *saved) {
    if (saved[REG_EFL] & TRAP_FLAG) return;
    long limit = 2 * watch.longest_period + STEPS_PER_TICK;
    if (info->si_timerid == watch.fast_timer) {
        if (watch.fast_delay) begin_steps(saved, SEARCHING, limit);
        return;
    }
    long ticks = watch.quiet_ticks++;
    if (!ticks || !powerof2(ticks)) return;
    if (!watch.longest_period && ticks < DEBUGGED_TICKS_MIN && is_debugged()) return;
    begin_steps(saved, SEARCHING, MAX(limit, ticks * STEPS_PER_TICK));
}

// Prepare for the return to the program.
void watch_for_spin() {
    Spin *spin = &node->thread->spin;
    greg_t *saved = node->thread->context->uc_mcontext.gregs;
    watch.quiet_ticks = watch.fast_delay = 0;
    if (!spin->suspect_calls) return;
    spin->suspect_calls--;
    if (spin->parked_at == saved[REG_RIP]) {  // and not in a signal handler
        begin_steps(saved, RECHECKING, spin->period);
    } else {
        set_fast_timer(FAST_TICK);
    }
    spin->parked_at = 0;
}

// Without the timers, which a limit on pending signals can forbid, a spin is a hang.
void start_spin_timers() {
    struct sigevent event = {.sigev_signo = SPIN_SIGNAL};
    KERNEL(timer_create, CLOCK_THREAD_CPUTIME_ID, &event, &watch.slow_timer);
    KERNEL(timer_create, CLOCK_MONOTONIC, &event, &watch.fast_timer);
    struct itimerspec ticks = {to_timespec(SLOW_TICK), to_timespec(SLOW_TICK)};
    KERNEL(timer_settime, watch.slow_timer, 0, &ticks);
}
