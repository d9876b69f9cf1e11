// The program's signals: masks, actions and the queue. A thread receives them when it leaves the runtime.
#include "runtime.h"

#define UNBLOCKABLE (signal_bit(SIGKILL) | signal_bit(SIGSTOP))
#define IGNORED_BY_DEFAULT (signal_bit(SIGCHLD) | signal_bit(SIGURG) | signal_bit(SIGWINCH) | signal_bit(SIGCONT))
#define STOPPING (signal_bit(SIGSTOP) | signal_bit(SIGTSTP) | signal_bit(SIGTTIN) | signal_bit(SIGTTOU))

enum {
    FIRST_QUEUED_SIGNAL = 32,  // a lower one is pending at most once
    RESTARTABLE = 512,         // the kernel's ERESTARTSYS, which no program sees
    SYSCALL_BYTES = 2,
};

siginfo_t describe_signal(int signal, int code, const Process *sender) {
    siginfo_t info;
    memset(&info, 0, sizeof info);
    info.si_signo = signal;
    info.si_code = code;
    if (sender) {
        info.si_pid = sender->id;
        info.si_uid = settings->user_id ? settings->user_id : KERNEL(getuid, 0);
    }
    return info;
}

static bool is_ignored(const Process *process, int signal) {
    const void *handler = process->actions[signal].handler;
    return handler == SIG_IGN || (handler == SIG_DFL && (signal_bit(signal) & IGNORED_BY_DEFAULT));
}

static bool accepts(const Thread *thread, int signal) {
    return (~thread->blocked | thread->awaited) & signal_bit(signal);
}

// Like the kernel, prefer the main thread.
static Thread *choose_receiver(const Process *process, int signal) {
    Thread *receiver = nullptr;
    EACH_THREAD (thread) {
        if (thread->process == process && accepts(thread, signal) && (!receiver || thread->id == process->id)) {
            receiver = thread;
        }
    }
    return receiver;
}

static bool is_already_pending(const Process *process, const Thread *thread, const siginfo_t *info) {
    for (const PendingSignal *each = node->pending; each < node->pending + node->pending_count; each++) {
        if (each->process != process || each->thread != thread || each->info.si_signo != info->si_signo) continue;
        if (info->si_code != SI_TIMER) return info->si_signo < FIRST_QUEUED_SIGNAL;
        if (each->info.si_code == SI_TIMER && each->info.si_timerid == info->si_timerid) return true;
    }
    return false;
}

// Send a signal to one thread, or to any thread of the process if that is nullptr.
long send_signal(Process *process, Thread *thread, siginfo_t info) {
    int signal = info.si_signo;
    if (signal < 0 || signal > SIGNALS_MAX) return -EINVAL;
    if (signal == 0 || process->is_zombie) return 0;
    if (signal == SIGCONT || signal == SIGKILL) process->is_stopped = false;
    bool is_for_any_thread = !thread;
    if (!thread) thread = choose_receiver(process, signal);
    if (thread && !(thread->blocked & signal_bit(signal)) && is_ignored(process, signal)) return 0;
    if (is_already_pending(process, thread, &info)) return 0;
    if (node->pending_count == PENDING_SIGNALS_MAX) refuse("more than %ld pending signals", (long)PENDING_SIGNALS_MAX);
    // SIGKILL is for whichever thread would run next.
    node->pending[node->pending_count++] =
        (PendingSignal){process, signal == SIGKILL ? nullptr : thread, info, is_for_any_thread};
    if (thread && thread->state != READY && accepts(thread, signal)) wake_thread(thread, -EINTR);
    if (process->event_fds_end) wake_io_waiters();  // for a signalfd
    return 0;
}

// Follow the simulator's instruction "SIGNAL ID". An ID of 0 means the first process.
void receive_signal(const char *arguments) {
    int signal = take_number(&arguments);
    int id = take_number(&arguments);
    Process *process = id ? find_process(id) : node->processes;
    if (!process) return;
    if (signal == SIGSTOP) {
        process->is_stopped = true;
    } else {
        send_signal(process, nullptr, describe_signal(signal, SI_USER, nullptr));
    }
}

void raise_broken_pipe() {
    send_signal(current_process(), node->thread, describe_signal(SIGPIPE, SI_USER, current_process()));
}

static bool is_for_current_thread(const PendingSignal *pending) {
    return pending->process == current_process() && (!pending->thread || pending->thread == node->thread);
}

SignalSet list_pending_signals() {
    SignalSet signals = 0;
    for (const PendingSignal *each = node->pending; each < node->pending + node->pending_count; each++) {
        if (is_for_current_thread(each)) signals |= signal_bit(each->info.si_signo);
    }
    return signals;
}

static void remove_pending(PendingSignal *pending) {
    node->pending_count--;
    memcpy(pending, pending + 1, (node->pending + node->pending_count - pending) * sizeof *pending);
}

// Discard the signals that are pending for one thread, or for all of them if that is nullptr.
void discard_signals(const Process *process, const Thread *thread, SignalSet signals) {
    for (int i = node->pending_count - 1; i >= 0; i--) {
        PendingSignal *each = &node->pending[i];
        bool is_match = each->process == process && (!thread || each->thread == thread);
        if (is_match && (signals & signal_bit(each->info.si_signo))) remove_pending(each);
    }
}

// Remove the lowest of these signals from the queue. Return false if none is pending.
bool take_signal(SignalSet signals, siginfo_t *info) {
    int lowest = __builtin_ffsl(signals & list_pending_signals());
    for (PendingSignal *each = node->pending; each < node->pending + node->pending_count; each++) {
        if (each->info.si_signo != lowest || !is_for_current_thread(each)) continue;
        *info = each->info;
        remove_pending(each);
        if (info->si_code == SI_TIMER) info->si_overrun = take_overruns(info->si_timerid);
        return true;
    }
    return false;
}

// Return whether a signal must end the thread's wait. One that is ignored was pending only because it was blocked.
bool has_interrupting_signal() {
    siginfo_t info;
    for (int signal; (signal = __builtin_ffsl(list_pending_signals() & ~node->thread->blocked));) {
        if (!is_ignored(current_process(), signal)) return true;
        take_signal(signal_bit(signal), &info);
    }
    return false;
}

void end_if_killed() {
    if (list_pending_signals() & signal_bit(SIGKILL)) end_process(SIGKILL);
}

void set_blocked_signals(SignalSet signals) {
    node->thread->blocked = signals & ~UNBLOCKABLE;
}

// Replace the thread's mask for the current call, and for the handler that interrupts it.
void use_temporary_mask(const SignalSet *mask) {
    if (!mask) return;
    node->thread->usually_blocked = node->thread->blocked;
    node->thread->has_temporary_mask = true;
    set_blocked_signals(*mask);
}

// Mark an interrupted call as one that is repeated if the handler has SA_RESTART.
long allow_restart(long result) {
    return result == -EINTR ? -RESTARTABLE : result;
}

static void finish_interrupted_call(bool may_restart) {
    Thread *own = node->thread;
    greg_t *saved = own->context->uc_mcontext.gregs;
    if (!own->call.rule || saved[REG_RAX] != -RESTARTABLE) return;
    saved[REG_RAX] = may_restart ? own->call.number : -EINTR;
    if (may_restart) saved[REG_RIP] -= SYSCALL_BYTES;
}

static void run_action(const siginfo_t *info) {
    Thread *own = node->thread;
    SignalSet bit = signal_bit(info->si_signo);
    SignalAction *action = &own->process->actions[info->si_signo];
    if (action->handler == SIG_DFL) {
        if (bit & STOPPING) refuse("a signal that stops a process");
        end_process(info->si_signo);
    }
    finish_interrupted_call(action->flags & SA_RESTART);
    enter_handler(action, info, own->has_temporary_mask ? own->usually_blocked : own->blocked);
    own->has_temporary_mask = false;
    set_blocked_signals(own->blocked | action->mask | ((action->flags & SA_NODEFER) ? 0 : bit));
    if (action->flags & SA_RESETHAND) action->handler = SIG_DFL;
}

// The thread was chosen for these signals of its process, but now blocks them, in a handler or after sigwait.
static void pass_on_signals() {
    for (PendingSignal *each = node->pending; each < node->pending + node->pending_count; each++) {
        if (each->thread != node->thread || !each->is_for_any_thread) continue;
        each->thread = choose_receiver(each->process, each->info.si_signo);
        if (each->thread && each->thread->state != READY) wake_thread(each->thread, -EINTR);
    }
}

void deliver_signals() {
    Thread *own = node->thread;
    siginfo_t info;
    while (take_signal(~own->blocked, &info)) {
        if (!is_ignored(own->process, info.si_signo)) run_action(&info);
    }
    finish_interrupted_call(true);
    if (own->has_temporary_mask) {
        own->has_temporary_mask = false;
        own->blocked = own->usually_blocked;
        deliver_signals();
    }
    pass_on_signals();
}

// Pass on a real fault of the program's code. The JVM and Go cause them on purpose, in place of null checks.
void deliver_fault(const siginfo_t *info) {
    int signal = info->si_signo;
    if (!accepts(node->thread, signal) || is_ignored(current_process(), signal)) end_process(signal);
    run_action(info);
}

long emulate_rt_sigaction(int signal, const SignalAction *action, SignalAction *old_action) {
    if (signal < 1 || signal > SIGNALS_MAX || (action && (signal_bit(signal) & UNBLOCKABLE))) return -EINVAL;
    Process *process = current_process();
    SignalAction previous = process->actions[signal];
    if (action) process->actions[signal] = *action;
    if (action && is_ignored(process, signal)) discard_signals(process, nullptr, signal_bit(signal));
    if (old_action) *old_action = previous;
    return 0;
}

long emulate_rt_sigprocmask(int how, const SignalSet *signals, SignalSet *old_signals) {
    // Unwinders test whether an address is readable by passing it with an invalid `how`. The kernel rejects both.
    if (signals && how != SIG_BLOCK && how != SIG_UNBLOCK && how != SIG_SETMASK) return forward_call();
    SignalSet previous = node->thread->blocked;
    if (signals && how == SIG_BLOCK) set_blocked_signals(previous | *signals);
    if (signals && how == SIG_UNBLOCK) set_blocked_signals(previous & ~*signals);
    if (signals && how == SIG_SETMASK) set_blocked_signals(*signals);
    if (old_signals) *old_signals = previous;
    return 0;
}

long emulate_rt_sigpending(SignalSet *signals) {
    count_empty_poll();
    *signals = list_pending_signals() & node->thread->blocked;
    return 0;
}

long emulate_pause() {
    return block(AWAITS_TIME, NEVER);
}

long emulate_rt_sigsuspend(const SignalSet *mask) {
    use_temporary_mask(mask);
    return emulate_pause();
}

long emulate_rt_sigtimedwait(const SignalSet *signals, siginfo_t *result, const struct timespec *timeout) {
    if (!is_valid_time(timeout)) return -EINVAL;
    SignalSet awaited = *signals & ~UNBLOCKABLE;
    siginfo_t info;
    if (!take_signal(awaited, &info)) {
        node->thread->awaited = awaited;
        long error = block(AWAITS_TIME, deadline_after(timeout));
        node->thread->awaited = 0;
        if (!take_signal(awaited, &info)) return error == -ETIMEDOUT ? -EAGAIN : error;
    }
    if (result) *result = info;
    return info.si_signo;
}

static long signal_processes(int selector, siginfo_t info) {
    long result = -ESRCH;
    count_empty_poll();  // signal 0 polls for an exit
    if (selector == PARENT_ID) {
        if (info.si_signo) refuse("a signal to the node's parent process");
        return 0;
    }
    EACH_PROCESS (process) {
        if (is_selected(process, selector)) result = send_signal(process, nullptr, info);
    }
    if (result != -ESRCH || !is_neighbor(selector)) return result;
    send_packet("signal %ld %ld", (long)selector, (long)info.si_signo);
    return 0;
}

// A `process_id` of 0 matches any process.
static long signal_thread(int process_id, int id, siginfo_t info) {
    Thread *thread = find_thread(id);
    if (!thread || (process_id && thread->process->id != process_id)) return -ESRCH;
    return send_signal(thread->process, thread, info);
}

long emulate_kill(int selector, int signal) {
    return signal_processes(selector, describe_signal(signal, SI_USER, current_process()));
}

long emulate_tgkill(int process_id, int id, int signal) {
    return signal_thread(process_id, id, describe_signal(signal, SI_TKILL, current_process()));
}

long emulate_tkill(int id, int signal) {
    return emulate_tgkill(0, id, signal);
}

long emulate_rt_sigqueueinfo(int id, int signal, const siginfo_t *details) {
    siginfo_t info = *details;
    info.si_signo = signal;
    return signal_processes(id, info);
}

long emulate_rt_tgsigqueueinfo(int process_id, int id, int signal, const siginfo_t *details) {
    siginfo_t info = *details;
    info.si_signo = signal;
    return signal_thread(process_id, id, info);
}
