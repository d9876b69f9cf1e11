// The ways into and out of the runtime. Syscall User Dispatch turns each of the program's system calls into a real
// SIGSYS. The handler emulates the call, and changes the saved registers that the kernel restores afterwards.
//
// Invariant: only the runtime handles real signals. The program's are in signals.c.
#include <asm/prctl.h>

#include "runtime.h"

// Not every C library's headers have these.
enum { SET_SYSCALL_USER_DISPATCH = 59, HAS_RESTORER = 0x04000000, DISARM_ON_ENTRY = INT_MIN };

[[gnu::visibility("hidden")]] extern char __executable_start[];  // the linker marks the runtime's code
[[gnu::visibility("hidden")]] extern char etext[];

// gdb recognizes a signal frame by this name and these exact instructions.
[[gnu::visibility("hidden")]] void __restore_rt();
__asm__(
    ".text\n"
    "  nop\n"
    ".type __restore_rt, @function\n"
    "__restore_rt:\n"
    "  movq $15, %rax\n"  // rt_sigreturn
    "  syscall\n"
    "  hlt\n"  // the kernel checks the address after the call, which must also be the runtime's
    ".size __restore_rt, . - __restore_rt\n");

static bool is_hung;     // and reported, so that the rest of the run need not be repeatable
static int dump_signal;  // that the hung thread has yet to receive

bool is_runtime_code(long address) {
    return address >= (long)__executable_start && address < (long)etext;
}

// Return the stack on which the runtime works for a thread. A goroutine's own would be too small. The kernel forgets
// this stack on entry, and reads the next one from the frame that it restores, which may be another thread's.
stack_t find_runtime_stack(const Thread *thread) {
    char *start = (char *)RUNTIME_STACKS_ADDRESS + (thread - node->threads) * RUNTIME_STACK_BYTES;
    return (stack_t){.ss_sp = start, .ss_flags = DISARM_ON_ENTRY, .ss_size = RUNTIME_STACK_BYTES};
}

[[noreturn]] void resume_program() {
    Thread *thread = node->thread;
    sleep_if_busy();
    end_long_turn();
    deliver_signals();
    watch_for_spin();
    thread->call.rule = nullptr;
    if (thread->process->loaded_tls != thread->tls) {
        KERNEL(arch_prctl, ARCH_SET_FS, thread->tls);
        thread->process->loaded_tls = thread->tls;
    }
    __asm__ volatile("mov %0, %%rsp; jmp __restore_rt" : : "r"(thread->context) : "memory");
    __builtin_unreachable();
}

static void on_system_call(int, siginfo_t *info, ucontext_t *context) {
    greg_t *saved = context->uc_mcontext.gregs;
    bool is_64_bit = info->si_arch >> 31;
    if (!is_64_bit) refuse("a 32-bit system call");
    end_steps(saved);
    saved[REG_R11] &= ~TRAP_FLAG;            // the `syscall` instruction copies the flags there
    saved[REG_TRAPNO] = saved[REG_ERR] = 0;  // an earlier step would show in the program's next signal frame
    node->activity++;
    node->thread->context = context;
    node->thread->call = (Call){
        .number = info->si_syscall,
        .arguments = {saved[REG_RDI], saved[REG_RSI], saved[REG_RDX], saved[REG_R10], saved[REG_R8], saved[REG_R9]},
    };
    saved[REG_RAX] = dispatch_call(&node->thread->call);
    resume_program();
}

// The main thread's stack has a fixed size. A real one would grow as far as the program has raised its limit.
static void check_stack_limit(long address) {
    long depth = STACK_ADDRESS + STACK_BYTES - address;
    bool is_below_stack = depth > STACK_BYTES && address > (HEAP_ADDRESS + STACK_ADDRESS) / 2;
    if (is_below_stack && (rlim_t)depth <= current_process()->limits[RLIMIT_STACK].rlim_cur) {
        refuse("more than %ld MiB of stack", (long)STACK_BYTES >> 20);
    }
}

static void on_fault(int signal, siginfo_t *info, ucontext_t *context) {
    Thread *thread = node->thread;
    long address = context->uc_mcontext.gregs[REG_RIP];
    bool was_sent = info->si_code <= 0;  // from outside the simulation
    if (was_sent) end_node();
    if (signal == SIGTRAP && follow_step(info, context)) return;
    end_steps(context->uc_mcontext.gregs);
    node->activity++;
    check_stack_limit((long)info->si_addr);
    if (thread->is_entering_handler) end_process(SIGSEGV);  // the program's stack has no room for the frame
    if (is_runtime_code(address)) {
        report("\"type\":\"fault\",\"call\":\"%s\"", current_call_name());
        end_node();
    }
    thread->context = context;
    bool is_forbidden_instruction = signal == SIGSEGV && info->si_code == SI_KERNEL;
    if (!is_forbidden_instruction || !emulate_instruction(context->uc_mcontext.gregs)) deliver_fault(info);
    resume_program();
}

// Let a hung interpreter print its stacks (see hangs.py). A JVM does that in other threads, which need time slices.
[[noreturn]] static void preempt_hung_thread(ucontext_t *context) {
    end_steps(context->uc_mcontext.gregs);
    node->thread->context = context;
    Thread *receiver = dump_signal == SIGQUIT ? nullptr : node->thread;  // Java threads block it
    send_signal(current_process(), receiver, describe_signal(dump_signal, SI_USER, nullptr));
    dump_signal = 0;
    node->now += MILLISECOND;
    suspend(READY, NEVER);
    node->output.fd = node->errors.fd;
    flush_output(&node->output);
    flush_output(&node->errors);
    resume_program();
}

static void on_spin_timer(int, siginfo_t *info, ucontext_t *context) {
    if (is_runtime_code(context->uc_mcontext.gregs[REG_RIP])) return;
    if (is_hung) preempt_hung_thread(context);
    follow_spin_timer(info, context->uc_mcontext.gregs);
}

// The simulator signals the first process when the node hangs. The one that is running responds, and stays there
// until the simulator sends it a signal for the program.
static void on_hang(int signal, siginfo_t *, ucontext_t *context) {
    long real_id = current_process()->real_id;
    if (real_id != KERNEL(getpid, 0)) {
        if (real_id) KERNEL(kill, real_id, signal);
        return;
    }
    SignalSet dump_signals = signal_bit(SIGQUIT) | signal_bit(SIGABRT);
    KERNEL(rt_sigprocmask, SIG_BLOCK, &dump_signals, 0, sizeof dump_signals);
    char name[2 * NAME_BYTES];
    char line[200];
    long size =
        format(line, sizeof line, "\nfaultline-hang %ld,%ld,%ld,%s,%s\n", real_id, (long)node->thread->id,
               (long)context->uc_mcontext.gregs[REG_RIP], current_call_name(), encode_base64(name, node->thread->name));
    write_output(&node->errors, line, size);
    flush_output(&node->errors);
    while (dump_signal <= 0)
        dump_signal = KERNEL(rt_sigtimedwait, &dump_signals, 0, 0, sizeof dump_signals);
    is_hung = true;
    settings->run_ahead = node->now - node->tick + 10 * SECOND;  // no further tick will come
    settings->turn_calls_max = LONG_MAX;
}

static void set_real_handler(int signal, void *handler) {
    SignalSet blocked = signal_bit(SPIN_SIGNAL);  // it would cut the runtime's real calls short
    SignalAction action = {handler, SA_SIGINFO | SA_ONSTACK | SA_NODEFER | HAS_RESTORER, __restore_rt, blocked};
    KERNEL(rt_sigaction, signal, &action, 0, sizeof(SignalSet));
}

// Set up what a child process does not inherit.
void trap_system_calls(Process *own) {
    own->real_id = KERNEL(getpid, 0);
    KERNEL(prctl, PR_SET_PTRACER, settings->simulator_pid);  // Yama would not let the simulator's gdb attach
    if (!own->is_vforked) start_spin_timers();               // it still has its parent's
    long code_size = (long)etext - (long)__executable_start;
    require(KERNEL(prctl, SET_SYSCALL_USER_DISPATCH, 1, __executable_start, code_size),
            "the kernel is older than Linux 5.11, or sandboxed: it has no Syscall User Dispatch");
}

void install_traps() {
    static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP};
    for (size_t i = 0; i < LENGTH(faults); i++)
        set_real_handler(faults[i], on_fault);
    set_real_handler(SIGSYS, on_system_call);
    set_real_handler(SIGUSR1, on_hang);
    set_real_handler(SPIN_SIGNAL, on_spin_timer);
    set_real_handler(SIGPIPE, SIG_IGN);
    set_real_handler(SIGCHLD, SIG_IGN);  // the kernel then reaps the real children
    SignalSet none = 0;
    KERNEL(rt_sigprocmask, SIG_SETMASK, &none, 0, sizeof none);
    stack_t stack = find_runtime_stack(node->thread);
    require(KERNEL(sigaltstack, &stack), "the kernel is too old, or sandboxed: it has no SS_AUTODISARM");
    trap_system_calls(current_process());
    trap_instructions();
}
