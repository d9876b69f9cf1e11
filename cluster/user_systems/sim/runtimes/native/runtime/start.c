// The entry point. The simulator runs `runtime SETTING VALUE ... -- PATH ARGUMENT ...`, which creates the node and
// executes the program. Every exec, including that one, starts the runtime again, which then loads the program.
#include <sys/personality.h>

#include "runtime.h"

#define SETTING(name) {#name, offsetof(Settings, name)}
static const struct {
    const char *name;
    size_t offset;
} NUMBER_SETTINGS[] = {
    SETTING(seed),
    SETTING(first_id),
    SETTING(simulator_pid),
    SETTING(cpu_count),
    SETTING(memory_bytes),
    SETTING(traps_cpuid),
    SETTING(disk_mode),
    SETTING(sync_min),
    SETTING(disk_delay),
    SETTING(disk_hangs),
    SETTING(disk_fails),
    SETTING(disk_is_full),
    SETTING(reports_msync),
    SETTING(user_id),
    SETTING(stall_percent),
    SETTING(stalls_max),
    SETTING(busy_polls),
    SETTING(empty_poll_weight),
    SETTING(batch_time_max),
    SETTING(short_waits_max),
    SETTING(turn_calls_max),
    SETTING(preemption_calls),
    SETTING(first_port),
    SETTING(port_count),
    SETTING(has_direct_loopback),
    SETTING(logs_stdout),
    SETTING(holds_first_write),
    SETTING(run_ahead),
    SETTING(real_start),
    SETTING(start),
    SETTING(epoch),
    SETTING(uptime),
    SETTING(clock_read),
    SETTING(stall_max),
    SETTING(sync_max),
    SETTING(busy_sleep_min),
    SETTING(busy_sleep_max),
    SETTING(short_wait),
};

static bool is_connected;  // to the simulator

// Exit if the host has rejected a call that the runtime needs. This also works before the node exists.
long require(long result, const char *problem) {
    if (result >= 0) return result;
    char line[200];
    long size = format(line, sizeof line, "%s (errno %ld)\n", problem, -result);
    if (is_connected) {  // the other processes would wait for this one forever
        write_output(&node->errors, line, size);
        end_node();
    }
    KERNEL(write, STDERR_FILENO, line, size);
    exit_runtime();
}

[[noreturn]] void exit_runtime() {
    for (;;)
        KERNEL(exit_group, 1);
}

static long parse_signed(const char *text) {
    long sign = *text == '-' ? -1 : 1;
    return sign * take_number(&text);
}

void read_setting(const char *name, const char *value) {
    if (name[0] == '/' && settings->mount_count < MOUNTS_MAX) {
        Mount *mount = &settings->mounts[settings->mount_count++];
        format(mount->simulated, PATH_MAX, "%s", name);
        format(mount->real, PATH_MAX, "%s", value);
    } else if (is_same_text(name, "skipped_stall") && settings->skipped_stall_count < SKIPPED_STALLS_MAX) {
        int index = settings->skipped_stall_count++;
        settings->skipped_stalls[index].tick = take_number(&value) * MICROSECOND;
        settings->skipped_stalls[index].number = take_number(&value);
    } else if (is_same_text(name, "skew")) {
        step_wall_clock(parse_signed(value));
    } else if (is_same_text(name, "hostname")) {
        format(settings->hostname, sizeof settings->hostname, "%s", value);
    } else if (is_same_text(name, "file_table")) {
        format(settings->file_table, PATH_MAX, "%s", value);
    } else if (is_same_text(name, "data_dir")) {
        format(settings->data_dir, PATH_MAX, "%s", value);
    } else {
        for (size_t i = 0; i < LENGTH(NUMBER_SETTINGS); i++) {
            if (!is_same_text(name, NUMBER_SETTINGS[i].name)) continue;
            *(long *)((char *)settings + NUMBER_SETTINGS[i].offset) = parse_signed(value);
            return;
        }
        require(-EINVAL, name);
    }
}

static long set_limit(int resource, rlim_t value) {
    struct rlimit limit = {value, value};
    return KERNEL(setrlimit, resource, &limit);
}

static long map_state() {
    return KERNEL(mmap, node, sizeof *node, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, STATE_FD);
}

[[noreturn]] static void create_node(char **words, char **environment) {
    require(KERNEL(personality, ADDR_NO_RANDOMIZE), "this container or sandbox forbids turning off ASLR");
    // The stack limit decides where the kernel maps libraries.
    require(set_limit(RLIMIT_STACK, STACK_BYTES), "the hard limit on the stack size is below 8 MiB");
    require(set_limit(RLIMIT_NOFILE, FDS_END), "the hard limit on open files is below 4096");
    set_limit(RLIMIT_CORE, 0);
    KERNEL(umask, 022);
    move_descriptor(require(KERNEL(memfd_create, "faultline"), "the kernel has no memfd_create"), STATE_FD);
    require(KERNEL(ftruncate, STATE_FD, sizeof *node), "the limit on the file size is too low");
    require(map_state(), "the runtime cannot map its state");
    for (; !is_same_text(*words, "--"); words += 2)
        read_setting(words[0], words[1]);

    struct timespec real_time = {};
    KERNEL(clock_gettime, CLOCK_REALTIME_COARSE, &real_time);  // the clock of file times
    if (!settings->real_start) settings->real_start = from_timespec(&real_time);
    node->now = node->tick = settings->start;
    node->schedule_rng = settings->seed;
    node->entropy_rng = next_random(&node->schedule_rng);
    node->next_id = settings->first_id;
    open_file_table();
    connect_simulator();
    is_connected = true;
    // A copy of the node raises this limit for a moment, to replace the runtime's own descriptors.
    KERNEL(setrlimit, RLIMIT_NOFILE, &((struct rlimit){DESCRIPTORS_MAX, FDS_END}));
    node->thread = create_thread(create_process(nullptr));
    require(emulate_execve(words[1], words + 1, environment), "the program or its interpreter cannot be executed");
    exit_runtime();
}

// The kernel's initial stack holds argc, the arguments and the environment. A null pointer ends each list.
[[gnu::used, noreturn]] static void start_runtime(long *stack) {
    char **arguments = (char **)(stack + 1);
    char **environment = arguments + stack[0] + 1;
    if (map_state() < 0) create_node(arguments + 1, environment);
    is_connected = true;
    map_memory(RUNTIME_STACKS_ADDRESS, (long)THREADS_MAX * RUNTIME_STACK_BYTES);
    finish_exec();
    install_traps();
    run_program(arguments, environment);
}

__asm__(
    ".text\n"
    ".globl _start\n"
    "_start:\n"
    "  mov %rsp, %rdi\n"
    "  call start_runtime\n");
