// Enters and leaves the program's signal handlers. The frames have the kernel's layout, because language runtimes
// unwind through them and edit them.
#include "runtime.h"

enum {
    RED_ZONE_BYTES = 128,  // a function can keep data below its stack pointer
    DIRECTION_FLAG = 1 << 10,
    BASIC_FLOAT_BYTES = 512,
    FLOAT_HEADER_OFFSET = 464,  // of the kernel's struct _fpx_sw_bytes
    EXTENDED_FLOAT_MAGIC = 0x46505853,
};

typedef struct {
    void *return_address;
    ucontext_t context;
    siginfo_t info;
} Frame;

// Return the size of the saved floating-point and vector registers, which depends on the CPU.
static long measure_float_state(const ucontext_t *context) {
    const uint32_t *header = (const uint32_t *)((const char *)context->uc_mcontext.fpregs + FLOAT_HEADER_OFFSET);
    return header[0] == EXTENDED_FLOAT_MAGIC ? header[1] : BASIC_FLOAT_BYTES;
}

static stack_t describe_signal_stack(const Thread *thread) {
    stack_t stack = thread->signal_stack;
    size_t offset = thread->context->uc_mcontext.gregs[REG_RSP] - (long)stack.ss_sp;
    stack.ss_flags = stack.ss_size ? 0 : SS_DISABLE;
    if (offset < stack.ss_size) stack.ss_flags = SS_ONSTACK;
    return stack;
}

// Make the thread resume in a handler. When that returns, the thread's mask becomes `later_mask`.
void enter_handler(const SignalAction *action, const siginfo_t *info, SignalSet later_mask) {
    Thread *own = node->thread;
    greg_t *saved = own->context->uc_mcontext.gregs;
    stack_t stack = describe_signal_stack(own);
    bool changes_stack = (action->flags & SA_ONSTACK) && stack.ss_flags == 0;
    long top = changes_stack ? (long)stack.ss_sp + (long)stack.ss_size : saved[REG_RSP] - RED_ZONE_BYTES;
    long float_size = measure_float_state(own->context);
    long float_state = (top - float_size) & -64L;
    Frame *frame = (Frame *)(((float_state - sizeof(Frame)) & -16L) - sizeof(void *));  // aligned as after a call

    own->is_entering_handler = true;
    memset(frame, 0, sizeof *frame);
    memcpy((void *)float_state, own->context->uc_mcontext.fpregs, float_size);
    own->is_entering_handler = false;
    frame->return_address = action->restorer;
    frame->info = *info;
    frame->context.uc_flags = own->context->uc_flags;
    frame->context.uc_stack = stack;
    frame->context.uc_mcontext.fpregs = (void *)float_state;
    memcpy(frame->context.uc_mcontext.gregs, saved, sizeof(gregset_t));
    memcpy(&frame->context.uc_sigmask, &later_mask, sizeof later_mask);

    saved[REG_RIP] = (long)action->handler;
    saved[REG_RSP] = (long)frame;
    saved[REG_RDI] = info->si_signo;
    saved[REG_RSI] = (long)&frame->info;
    saved[REG_RDX] = (long)&frame->context;
    saved[REG_RAX] = 0;
    saved[REG_EFL] &= ~DIRECTION_FLAG;
}

long emulate_rt_sigreturn() {
    Thread *own = node->thread;
    mcontext_t *saved = &own->context->uc_mcontext;
    const ucontext_t *interrupted = (ucontext_t *)saved->gregs[REG_RSP];  // the handler has popped the return address
    memcpy(saved->fpregs, interrupted->uc_mcontext.fpregs, measure_float_state(own->context));
    memcpy(saved->gregs, interrupted->uc_mcontext.gregs, sizeof(gregset_t));
    set_blocked_signals(*(const SignalSet *)&interrupted->uc_sigmask);
    own->call.rule = nullptr;  // the restored %rax is not a call's result
    resume_program();
}

long emulate_sigaltstack(const stack_t *stack, stack_t *old_stack) {
    Thread *own = node->thread;
    stack_t previous = describe_signal_stack(own);
    if (stack) {
        if (previous.ss_flags == SS_ONSTACK) return -EPERM;
        if (stack->ss_flags & ~(SS_DISABLE | SS_ONSTACK)) refuse_option(stack->ss_flags);
        own->signal_stack = *stack;
        if (stack->ss_flags & SS_DISABLE) memset(&own->signal_stack, 0, sizeof *stack);
    }
    if (old_stack) *old_stack = previous;
    return 0;
}
