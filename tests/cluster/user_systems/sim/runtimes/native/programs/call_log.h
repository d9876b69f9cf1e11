// Compiled into the runtime with -finstrument-functions. Logs each system call whose handler runs, once per process.
#ifdef __PIE__  // not the preloaded library, which gets the same options
#include "runtime.h"

[[gnu::no_instrument_function]] void __cyg_profile_func_enter(void *function, void *) {
    static bool has_node, is_logged[1024];
    has_node |= function == dispatch_call;
    if (!has_node) return;
    const Call *call = &node->thread->call;
    if (!call->rule || function != call->rule->handler || is_logged[call->number]) return;
    is_logged[call->number] = true;
    char line[64];
    write_output(&node->output, line, format(line, sizeof line, "called %s\n", call->rule->name));
}

[[gnu::no_instrument_function]] void __cyg_profile_func_exit(void *, void *) {
}
#endif
