// Creates and ends threads. A new process also begins here, as its first thread.
#include <asm/prctl.h>

#include "runtime.h"

enum {
    COMMON_FLAGS =
        CLONE_SETTLS | CLONE_PARENT_SETTID | CLONE_CHILD_SETTID | CLONE_CHILD_CLEARTID | CLONE_SYSVSEM | CLONE_DETACHED,
    THREAD_FLAGS = CLONE_VM | CLONE_FS | CLONE_FILES | CLONE_SIGHAND | CLONE_THREAD,
    FORK_FLAGS = SIGCHLD,
    VFORK_FLAGS = CLONE_VM | CLONE_VFORK | SIGCHLD,
};

Thread *create_thread(Process *process) {
    int slot = 0;
    while (slot < THREADS_MAX && node->threads[slot].state != FREE)
        slot++;
    if (slot == THREADS_MAX) refuse("more than %ld threads", (long)THREADS_MAX);
    node->thread_slots = MAX(node->thread_slots, slot + 1);
    Thread *thread = &node->threads[slot];
    thread->id = node->next_id++;
    thread->process = process;
    wake_thread(thread, 0);
    return thread;
}

void remove_thread(Thread *thread) {
    ASSERT(thread->state != FREE);
    discard_signals(thread->process, thread, ALL_SIGNALS);
    release_held_socket(thread);
    memset(thread, 0, sizeof *thread);
}

Thread *find_thread(int id) {
    EACH_THREAD (thread) {
        if (thread->state != FREE && thread->id == id) return thread;
    }
    return nullptr;
}

[[noreturn]] static void begin_thread() {
    Thread *own = node->thread;
    if (own->id_to_set) *own->id_to_set = own->id;
    if (!own->process->real_id) {
        trap_system_calls(own->process);
        emulate_sched_yield();  // the parent may run first
    }
    resume_program();
}

// Copy the caller's signal frame to the child's runtime stack, so that the child also returns from this call.
static void copy_context(Thread *child, const Thread *parent, long program_stack) {
    stack_t stack = find_runtime_stack(child);
    long distance = (child - parent) * RUNTIME_STACK_BYTES;
    ucontext_t *context = (ucontext_t *)((char *)parent->context + distance);
    memcpy(context, parent->context, (char *)stack.ss_sp + stack.ss_size - (char *)context);
    context->uc_stack = stack;
    context->uc_mcontext.fpregs = (void *)((char *)context->uc_mcontext.fpregs + distance);
    context->uc_mcontext.gregs[REG_RAX] = 0;
    if (program_stack) context->uc_mcontext.gregs[REG_RSP] = program_stack;
    child->context = context;
    child->stack_pointer = prepare_stack(context, begin_thread);
}

// Start a real process, which inherits the turn. A vfork stays one, because posix_spawn returns errors through memory.
static void fork_process(Thread *child, long flags) {
    Thread *own = node->thread;
    Process *process = own->process;
    child->signal_stack = own->signal_stack;
    child->process->is_vforked = process->is_suspended = flags == VFORK_FLAGS;
    node->thread = child;
    if (fork_onto_stack(flags, child->stack_pointer) < 0) refuse("more processes than this machine allows");
    await_turn(process);
    switch_from(own);
}

long emulate_clone(long flags, long stack, int *parent_id, int *child_id, long tls) {
    long kind = flags & ~COMMON_FLAGS;
    if (kind != THREAD_FLAGS && kind != FORK_FLAGS && kind != VFORK_FLAGS) refuse_option(flags);
    const Thread *own = node->thread;
    Thread *child = create_thread(kind == THREAD_FLAGS ? own->process : create_process(own->process));
    int id = child->id;
    memcpy(child->name, own->name, NAME_BYTES);
    child->blocked = own->blocked;
    child->tls = (flags & CLONE_SETTLS) ? tls : own->tls;
    if (flags & CLONE_PARENT_SETTID) *parent_id = id;
    if (flags & CLONE_CHILD_SETTID) child->id_to_set = child_id;
    if (flags & CLONE_CHILD_CLEARTID) child->id_to_clear = child_id;
    copy_context(child, own, stack);
    if (kind != THREAD_FLAGS) fork_process(child, kind);
    maybe_stall();
    return id;
}

long emulate_fork() {
    return emulate_clone(is_call(SYS_vfork) ? VFORK_FLAGS : FORK_FLAGS, 0, nullptr, nullptr, 0);
}

// The kernel would pass a dead thread's robust mutexes on. Their list is circular.
void check_robust_mutexes(const Thread *thread) {
    if (thread->robust_mutexes && *thread->robust_mutexes != thread->robust_mutexes) {
        refuse("a robust mutex whose owner exits");
    }
}

long emulate_exit(int code) {
    Thread *own = node->thread;
    Process *process = own->process;
    bool is_last = true;
    EACH_THREAD (other)
        is_last &= other == own || other->process != process;
    if (is_last) return emulate_exit_group(code);
    check_robust_mutexes(own);
    if (own->id_to_clear) {  // pthread_join waits for this
        *own->id_to_clear = 0;
        wake_futex(own->id_to_clear, 1, ~0U);
    }
    remove_thread(own);
    node->progress++;
    if (pass_turn(process)) await_turn(process);
    void *abandoned;
    switch_stack(&abandoned, node->thread->stack_pointer);
    __builtin_unreachable();
}

long emulate_gettid() {
    return node->thread->id;
}

long emulate_set_tid_address(int *address) {
    node->thread->id_to_clear = address;
    return node->thread->id;
}

long emulate_set_robust_list(void **head) {
    node->thread->robust_mutexes = head;
    return 0;
}

long emulate_arch_prctl(int option, long *value) {
    switch (option) {
        case ARCH_SET_FS:
            node->thread->tls = (long)value;
            return 0;
        case ARCH_GET_FS:
            *value = node->thread->tls;
            return 0;
        case ARCH_SET_GS:
            refuse_option(option);
        default:  // optional features of the CPU, such as shadow stacks
            return -EINVAL;
    }
}
