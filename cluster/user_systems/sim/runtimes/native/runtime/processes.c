// The node's processes: their simulated IDs, groups, exits and waits. The real ones all stay in the process group
// that the simulator kills, and the program cannot reach any other process.
#include "runtime.h"

// Create a copy of `parent`, or the node's first process. The next thread to be created gets the same ID.
Process *create_process(Process *parent) {
    int slot = 0;
    while (slot < PROCESSES_MAX && node->processes[slot].id)
        slot++;
    if (slot == PROCESSES_MAX) refuse("more than %ld processes", (long)PROCESSES_MAX);
    node->process_slots = MAX(node->process_slots, slot + 1);
    Process *process = &node->processes[slot];
    if (parent) {
        *process = *parent;
        process->real_id = process->parent_death_signal = 0;
        for (int fd = 0; fd < DESCRIPTORS_MAX; fd++)
            retain_descriptor(process->descriptors[fd]);
    } else {
        process->group = process->session = PARENT_ID;
        set_default_limits(process);
    }
    process->id = node->next_id;
    process->parent = parent;
    process->start = node->now;
    process->cpu_time = 0;
    return process;
}

Process *find_process(int id) {
    if (id == 0) return current_process();
    EACH_PROCESS (process) {
        if (process->id == id) return process;
    }
    return nullptr;
}

// Return 0 for a process outside the node, as for one in another container.
int to_simulated_id(int real_id) {
    EACH_PROCESS (process) {
        if (real_id && process->real_id == real_id) return process->id;
    }
    return 0;
}

static void remove_process(Process *process) {
    ASSERT(process->is_zombie);
    memset(process, 0, sizeof *process);
}

// Do what both exec and exit do, once the kernel has closed their descriptors.
static void release_resources(Process *process) {
    EACH_THREAD (thread) {
        if (thread->process == process && thread != node->thread) remove_thread(thread);
    }
    if (process->is_vforked) process->parent->is_suspended = process->is_vforked = false;
    remove_timers(process, TIMER_POSIX);
    memset(process->segments, 0, sizeof process->segments);
    forget_closed_descriptors();
}

void finish_exec() {
    Thread *own = node->thread;
    Process *process = own->process;
    release_resources(process);
    *own = (Thread){.state = READY, .id = process->id, .process = process, .blocked = own->blocked};
    format(own->name, NAME_BYTES, "%s", process->command);
    for (const char *cursor = process->command; *cursor; cursor++) {
        if (*cursor == '/') format(own->name, NAME_BYTES, "%s", cursor + 1);
    }
    KERNEL(prctl, PR_SET_NAME, own->name);  // for ps and top
    process->loaded_tls = 0;
    process->heap_end = HEAP_ADDRESS;
    for (SignalAction *action = process->actions; action <= process->actions + SIGNALS_MAX; action++) {
        *action = (SignalAction){.handler = action->handler == SIG_IGN ? SIG_IGN : SIG_DFL};
    }
}

static siginfo_t describe_exit(const Process *process) {
    int status = process->wait_status;
    siginfo_t info = describe_signal(SIGCHLD, WIFEXITED(status) ? CLD_EXITED : CLD_KILLED, process);
    info.si_status = WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status);
    return info;
}

static void notify_relatives(Process *process) {
    EACH_PROCESS (child) {
        if (child->parent != process) continue;
        child->parent = nullptr;
        send_signal(child, nullptr, describe_signal(child->parent_death_signal, SI_USER, process));
        if (child->is_zombie) remove_process(child);
    }
    Process *parent = process->parent;
    if (parent) {
        EACH_THREAD (thread) {
            if (thread->process == parent && thread->state == AWAITS_CHILD) wake_thread(thread, 0);
        }
        send_signal(parent, nullptr, describe_exit(process));
    }
    if (!parent || parent->actions[SIGCHLD].handler == SIG_IGN || (parent->actions[SIGCHLD].flags & SA_NOCLDWAIT)) {
        remove_process(process);
    }
}

[[noreturn]] void end_process(int wait_status) {
    Process *process = current_process();
    node->thread->is_entering_handler = false;
    if (process == node->processes) {
        report("\"type\":\"exit\",\"number\":%ld", (long)wait_status);
        end_node();
    }
    EACH_THREAD (thread) {
        if (thread->process == process) check_robust_mutexes(thread);
    }
    // The real exit would close them while the next process is already running.
    close_descriptors(0, DESCRIPTORS_MAX - 1, 0);
    release_resources(process);
    remove_timers(process, TIMER_ALARM);
    discard_signals(process, nullptr, ALL_SIGNALS);
    remove_thread(node->thread);
    process->is_zombie = true;
    process->real_id = 0;
    process->wait_status = wait_status;
    notify_relatives(process);
    pass_turn(process);
    exit_runtime();
}

long emulate_exit_group(int code) {
    end_process((code & 0xff) << 8);
}

// Return whether a process matches the first argument of kill or wait4.
bool is_selected(const Process *process, int selector) {
    if (!process->id) return false;
    if (selector > 0) return process->id == selector;
    if (selector == -1) return process != current_process();
    return process->group == (selector ? -selector : current_process()->group);
}

// Wait for a child's exit, and return its ID. Return 0 if WNOHANG finds none.
static long await_child(int selector, int options, int *status, siginfo_t *info, struct rusage *usage) {
    if (usage) memset(usage, 0, RUSAGE_BYTES);
    for (;;) {
        bool has_child = false;
        EACH_PROCESS (child) {
            if (child->parent != current_process() || !is_selected(child, selector)) continue;
            has_child = true;
            if (!child->is_zombie || !(options & WEXITED)) continue;
            int id = child->id;
            if (status) *status = child->wait_status;
            if (info) *info = describe_exit(child);
            if (!(options & WNOWAIT)) remove_process(child);
            return id;
        }
        if (!has_child) return -ECHILD;
        if (options & WNOHANG) {
            count_empty_poll();
            return 0;
        }
        if (block(AWAITS_CHILD, NEVER) == -EINTR) return allow_restart(-EINTR);
    }
}

long emulate_wait4(int selector, int *status, int options, struct rusage *usage) {
    return await_child(selector, options | WEXITED, status, nullptr, usage);
}

long emulate_waitid(int type, int id, siginfo_t *info, int options, struct rusage *usage) {
    if (type != P_ALL && type != P_PID && type != P_PGID) return -EINVAL;
    if (info) memset(info, 0, sizeof *info);
    int selector = type == P_PID ? id : -id;
    long result = await_child(type == P_ALL ? -1 : selector, options, nullptr, info, usage);
    return MIN(result, 0);
}

long emulate_getpid() {
    return current_process()->id;
}

long find_parent_id(const Process *process) {
    if (process == node->processes) return PARENT_ID;  // 1 would mean that its parent has exited
    return process->parent ? process->parent->id : 1;
}

long emulate_getppid() {
    node->thread->poll_count++;  // a loop can wait for the parent's exit
    return find_parent_id(current_process());
}

long emulate_getpgid(int id) {
    const Process *process = find_process(is_call(SYS_getpgrp) ? 0 : id);
    return process ? process->group : -ESRCH;
}

long emulate_setpgid(int id, int group) {
    Process *process = find_process(id);
    if (!process) return -ESRCH;
    if (group < 0) return -EINVAL;
    if (process->session == process->id) return -EPERM;
    process->group = group ? group : process->id;
    return 0;
}

long emulate_getsid(int id) {
    const Process *process = find_process(id);
    return process ? process->session : -ESRCH;
}

long emulate_setsid() {
    Process *process = current_process();
    if (process->group == process->id) return -EPERM;
    process->group = process->session = process->id;
    return process->id;
}
