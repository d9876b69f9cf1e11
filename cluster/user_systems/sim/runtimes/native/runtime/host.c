// The simulated host: its name, CPUs, memory and limits.
#include <sys/personality.h>

#include "runtime.h"

enum { NAME_MAPPING = 0x53564d41, GET_AUXILIARY_VECTOR = 0x41555856 };  // options of prctl in newer kernels
enum { KERNEL_DESCRIPTORS_MAX = 1 << 20 };                              // the default of fs.nr_open

long emulate_uname(struct utsname *names) {
    *names = (struct utsname){.sysname = "Linux", .release = "5.11.0", .version = "faultline", .machine = "x86_64"};
    format(names->nodename, sizeof names->nodename, "%s", settings->hostname);
    return 0;
}

long emulate_sysinfo(struct sysinfo *info) {
    memset(info, 0, offsetof(struct sysinfo, mem_unit));  // musl's structure is longer than the kernel's
    info->uptime = (settings->uptime + node->now) / SECOND;
    info->totalram = settings->memory_bytes;
    info->freeram = settings->memory_bytes / 2;
    info->procs = 1;
    info->mem_unit = 1;
    return 0;
}

long emulate_sched_getaffinity(int, unsigned size, uint64_t *cpus) {
    if (size < sizeof *cpus) return -EINVAL;
    // Only Go asks about so many CPUs. Some programs override GOMAXPROCS=1 (see settings.py) with their number.
    enum { GO_MASK_BYTES = 8192 };
    *cpus = size == GO_MASK_BYTES ? 1 : (1UL << settings->cpu_count) - 1;
    return sizeof *cpus;
}

long emulate_getcpu(unsigned *cpu, unsigned *numa_node) {
    if (cpu) *cpu = 0;
    if (numa_node) *numa_node = 0;
    return 0;
}

long emulate_sched_getparam(int, int *priority) {
    *priority = 0;
    return 0;
}

long emulate_getpriority() {
    return 20;  // the kernel's encoding of a niceness of 0
}

// A server sees the same account whoever runs it, and many would not start as root.
long get_account() {
    return settings->user_id ? settings->user_id : forward_call();
}

long get_accounts(unsigned *real, unsigned *effective, unsigned *saved) {
    if (!settings->user_id) return forward_call();
    *real = *effective = *saved = settings->user_id;
    return 0;
}

long emulate_getgroups() {
    return settings->user_id ? 0 : forward_call();
}

// That account does not really exist, so no process or file can be given to it.
long set_account() {
    return settings->user_id ? 0 : forward_call();
}

void set_default_limits(Process *process) {
    for (int resource = 0; resource < RLIM_NLIMITS; resource++)
        process->limits[resource] = (struct rlimit){RLIM_INFINITY, RLIM_INFINITY};
    process->limits[RLIMIT_NOFILE] = (struct rlimit){DESCRIPTORS_MAX, DESCRIPTORS_MAX};
    process->limits[RLIMIT_STACK].rlim_cur = STACK_BYTES;
    process->limits[RLIMIT_CORE].rlim_cur = 0;
}

// Limits are recorded, but not enforced. Real ones would count the runtime's memory, real time and other processes.
long emulate_prlimit64(int id, unsigned resource, const struct rlimit *limit, struct rlimit *old_limit) {
    Process *process = current_process();
    if (id && id != process->id) refuse("the limits of another process");
    if (resource >= RLIM_NLIMITS || (limit && limit->rlim_cur > limit->rlim_max)) return -EINVAL;
    if (limit && resource == RLIMIT_NOFILE && limit->rlim_max > KERNEL_DESCRIPTORS_MAX) return -EPERM;
    struct rlimit previous = process->limits[resource];
    if (limit) process->limits[resource] = *limit;
    if (old_limit) *old_limit = previous;
    return 0;
}

long emulate_getrlimit(int resource, struct rlimit *limit) {
    return emulate_prlimit64(0, resource, nullptr, limit);
}

long emulate_setrlimit(int resource, const struct rlimit *limit) {
    return emulate_prlimit64(0, resource, limit, nullptr);
}

// Sanitizers check that ASLR is off.
long emulate_personality(int persona) {
    if (persona != -1 && persona != ADDR_NO_RANDOMIZE) refuse_option(persona);
    return ADDR_NO_RANDOMIZE;
}

long emulate_prctl(int option, char *argument) {
    switch (option) {
        case PR_SET_NAME:
            memset(node->thread->name, 0, NAME_BYTES);
            format(node->thread->name, NAME_BYTES, "%s", argument);
            return 0;
        case PR_GET_NAME:
            memcpy(argument, node->thread->name, NAME_BYTES);
            return 0;
        case PR_SET_PDEATHSIG:
            current_process()->parent_death_signal = (long)argument;
            return 0;
        case PR_SET_DUMPABLE:  // like the next, it would lock gdb out
        case PR_SET_PTRACER:
        case PR_SET_TIMERSLACK:
        case NAME_MAPPING:
            return 0;
        case GET_AUXILIARY_VECTOR:  // the real one describes the runtime, and leads to the vDSO
            return copy_auxiliary_vector(argument, node->thread->call.arguments[2]);
        case PR_GET_DUMPABLE:
        case PR_GET_TIMERSLACK:
        case PR_CAPBSET_READ:
        case PR_CAP_AMBIENT:
        case PR_GET_SECUREBITS:
        case PR_GET_KEEPCAPS:
        case PR_SET_KEEPCAPS:
        case PR_GET_NO_NEW_PRIVS:
        case PR_SET_NO_NEW_PRIVS:
        case PR_GET_THP_DISABLE:
        case PR_SET_THP_DISABLE:
            return forward_call();
        default:
            refuse_option(option);
    }
}
