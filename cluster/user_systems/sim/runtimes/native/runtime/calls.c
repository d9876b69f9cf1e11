// The table that classifies every system call as emulated, harmless or unsupported. No call bypasses it.
#include "runtime.h"

static long succeed() {
    return 0;
}

static long fail_as_missing() {
    return -ENOSYS;
}

// The simulator names the call in its report, and does not blame a program that has no fallback.
static long report_missing() {
    const Call *call = &node->thread->call;
    report("\"type\":\"missing\",\"call\":\"%s\",\"number\":%ld", current_call_name(), call->number);
    return -ENOSYS;
}

static long refuse_call() {
    refuse("the system call %s", current_call_name());
}

[[noreturn]] void refuse_option(long option) {
    refuse("the system call %s with the option %ld", current_call_name(), option);
}

#define RULE(call, handler, arguments, operation) [SYS_##call] = {#call, (void (*)())handler, arguments, operation}
#define EMULATED(call) RULE(call, emulate_##call, "", nullptr)
#define EMULATED_BY(call, handler) RULE(call, handler, "", nullptr)
#define WITH_PATHS(call, arguments, handler) RULE(call, handler, arguments, nullptr)
#define CHANGES(call, arguments, operation) RULE(call, change_files, arguments, operation)
#define HARMLESS(call) RULE(call, forward_call, "", nullptr)
#define OPTIONAL(call) RULE(call, report_missing, "", nullptr)
#define UNSUPPORTED(call) RULE(call, refuse_call, "", nullptr)

// clang-format off
static const CallRule RULES[] = {
    // Emulated: threads and processes
    EMULATED(clone), EMULATED(fork), EMULATED(execve), EMULATED(exit), EMULATED(exit_group), EMULATED(wait4),
    EMULATED(waitid), EMULATED(futex), EMULATED(sched_yield), EMULATED(gettid), EMULATED(set_tid_address),
    EMULATED(set_robust_list), EMULATED(arch_prctl), EMULATED(getpid), EMULATED(getppid), EMULATED(getpgid),
    EMULATED(setpgid), EMULATED(getsid), EMULATED(setsid), EMULATED(brk),
    EMULATED_BY(vfork, emulate_fork),
    EMULATED_BY(getpgrp, emulate_getpgid),

    // Emulated: signals
    EMULATED(rt_sigaction), EMULATED(rt_sigprocmask), EMULATED(rt_sigreturn), EMULATED(rt_sigpending),
    EMULATED(rt_sigsuspend), EMULATED(rt_sigtimedwait), EMULATED(rt_sigqueueinfo), EMULATED(rt_tgsigqueueinfo),
    EMULATED(sigaltstack), EMULATED(pause), EMULATED(kill), EMULATED(tkill), EMULATED(tgkill), EMULATED(signalfd4),
    EMULATED_BY(signalfd, emulate_signalfd4),

    // Emulated: clocks and timers
    EMULATED(clock_gettime), EMULATED(clock_getres), EMULATED(gettimeofday), EMULATED(time), EMULATED(times),
    EMULATED(getrusage), EMULATED(nanosleep), EMULATED(clock_nanosleep), EMULATED(alarm), EMULATED(getitimer),
    EMULATED(setitimer), EMULATED(timer_create), EMULATED(timer_settime), EMULATED(timer_gettime),
    EMULATED(timer_getoverrun), EMULATED(timer_delete), EMULATED(timerfd_create), EMULATED(timerfd_settime),
    EMULATED(timerfd_gettime),

    // Emulated: descriptors
    EMULATED(read), EMULATED(readv), EMULATED(write), EMULATED(writev), EMULATED(pwritev2), EMULATED(sendfile),
    EMULATED(close), EMULATED(close_range), EMULATED(dup), EMULATED(fcntl), EMULATED(flock), EMULATED(ioctl),
    EMULATED(poll), EMULATED(ppoll), EMULATED(select), EMULATED(pselect6), EMULATED(epoll_pwait),
    EMULATED(epoll_pwait2), EMULATED(socket), EMULATED(connect), EMULATED(sendto), EMULATED(sendmsg),
    EMULATED(recvfrom), EMULATED(recvmsg), EMULATED(getsockopt), EMULATED(setsockopt), EMULATED(preadv2),
    EMULATED_BY(pread64, emulate_read),
    EMULATED_BY(preadv, emulate_readv),
    EMULATED_BY(pwrite64, emulate_write),
    EMULATED_BY(pwritev, emulate_writev),
    EMULATED_BY(dup2, emulate_dup), EMULATED_BY(dup3, emulate_dup),
    EMULATED_BY(epoll_wait, emulate_epoll_pwait),
    EMULATED(epoll_ctl), EMULATED(shutdown),

    // Emulated: files
    EMULATED(fsync), EMULATED(sync), EMULATED(mmap), EMULATED(msync), EMULATED(getcwd), EMULATED(getdents64),
    EMULATED(fallocate), EMULATED(mprotect), EMULATED(lseek),
    EMULATED_BY(fdatasync, emulate_fsync),
    EMULATED_BY(syncfs, emulate_sync),
    EMULATED_BY(fstat, emulate_stat),
    EMULATED_BY(fstatfs, emulate_statfs),
    WITH_PATHS(open, "p", emulate_open), WITH_PATHS(creat, "p", emulate_open),
    WITH_PATHS(stat, "p", emulate_stat), WITH_PATHS(lstat, "p", emulate_stat),
    WITH_PATHS(statfs, "p", emulate_statfs),
    WITH_PATHS(readlink, "p", emulate_readlink),
    WITH_PATHS(openat, "dp", emulate_openat),
    WITH_PATHS(newfstatat, "dp", emulate_newfstatat),
    WITH_PATHS(statx, "dp", emulate_statx),
    WITH_PATHS(readlinkat, "dp", emulate_readlinkat),
    WITH_PATHS(access, "p", forward_call), WITH_PATHS(chdir, "p", forward_call), WITH_PATHS(chmod, "p", forward_call),
    WITH_PATHS(getxattr, "p", forward_call), WITH_PATHS(lgetxattr, "p", forward_call),
    WITH_PATHS(listxattr, "p", forward_call), WITH_PATHS(llistxattr, "p", forward_call),
    WITH_PATHS(setxattr, "p", forward_call), WITH_PATHS(lsetxattr, "p", forward_call),
    WITH_PATHS(removexattr, "p", forward_call), WITH_PATHS(lremovexattr, "p", forward_call),
    WITH_PATHS(faccessat, "dp", forward_call), WITH_PATHS(faccessat2, "dp", forward_call),
    WITH_PATHS(fchmodat, "dp", forward_call),
    CHANGES(truncate, "p", "truncate"),
    CHANGES(ftruncate, "f", "truncate"),
    CHANGES(mkdir, "p", "mkdir"),
    CHANGES(mkdirat, "dp", "mkdir"),
    CHANGES(unlink, "p", "remove"), CHANGES(rmdir, "p", "remove"),
    CHANGES(unlinkat, "dp", "remove"),
    CHANGES(link, "pp", "link"),
    CHANGES(linkat, "dpdp", "link"),
    CHANGES(symlink, "tp", "symlink"),
    CHANGES(symlinkat, "tdp", "symlink"),
    CHANGES(utime, "p", "touch"), CHANGES(utimes, "p", "touch"),
    CHANGES(utimensat, "dp", "touch"), CHANGES(futimesat, "dp", "touch"),
    CHANGES(rename, "pp", "rename"),
    CHANGES(renameat, "dpdp", "rename"),
    RULE(renameat2, emulate_renameat2, "dpdp", "rename"),

    // Emulated: the host
    EMULATED(uname), EMULATED(sysinfo), EMULATED(sched_getaffinity), EMULATED(sched_getparam), EMULATED(getcpu),
    EMULATED(getpriority), EMULATED(prlimit64), EMULATED(setrlimit), EMULATED(prctl), EMULATED(getrlimit),
    EMULATED(personality),
    EMULATED_BY(getrandom, fill_random),

    // Emulated: hints and priorities, which succeed without an effect
    EMULATED_BY(sched_setaffinity, succeed), EMULATED_BY(sched_setparam, succeed),
    EMULATED_BY(sched_setscheduler, succeed), EMULATED_BY(sched_getscheduler, succeed),
    EMULATED_BY(setpriority, succeed), EMULATED_BY(ioprio_set, succeed), EMULATED_BY(ioprio_get, succeed),
    EMULATED_BY(sync_file_range, succeed), EMULATED_BY(readahead, succeed), EMULATED_BY(mlock, succeed),
    EMULATED_BY(mlock2, succeed), EMULATED_BY(munlock, succeed), EMULATED_BY(mlockall, succeed),
    EMULATED_BY(munlockall, succeed),

    // Emulated: calls that C libraries try in every program, and replace by others if the kernel lacks them
    EMULATED_BY(clone3, fail_as_missing), EMULATED_BY(rseq, fail_as_missing),

    // For servers: sockets, shared memory and the account
    EMULATED(bind), EMULATED(listen), EMULATED(accept4), EMULATED(getsockname), EMULATED(getpeername),
    EMULATED(epoll_create), EMULATED(shmget), EMULATED(shmat), EMULATED(shmdt), EMULATED(shmctl), EMULATED(getgroups),
    EMULATED_BY(accept, emulate_accept4),
    EMULATED_BY(epoll_create1, emulate_epoll_create),
    EMULATED_BY(sendmmsg, transfer_messages), EMULATED_BY(recvmmsg, transfer_messages),
    EMULATED_BY(inotify_init, emulate_inotify), EMULATED_BY(inotify_init1, emulate_inotify),
    EMULATED_BY(inotify_add_watch, emulate_inotify), EMULATED_BY(inotify_rm_watch, emulate_inotify),
    EMULATED_BY(getuid, get_account), EMULATED_BY(geteuid, get_account), EMULATED_BY(getgid, get_account),
    EMULATED_BY(getegid, get_account), EMULATED_BY(getresuid, get_accounts), EMULATED_BY(getresgid, get_accounts),
    EMULATED_BY(setuid, set_account), EMULATED_BY(setgid, set_account), EMULATED_BY(setreuid, set_account),
    EMULATED_BY(setregid, set_account), EMULATED_BY(setresuid, set_account), EMULATED_BY(setresgid, set_account),
    EMULATED_BY(fchown, set_account),
    WITH_PATHS(chown, "p", set_account), WITH_PATHS(lchown, "p", set_account), WITH_PATHS(fchownat, "dp", set_account),

    // Harmless: they never wait, and their results follow from the earlier calls and the account
    HARMLESS(munmap), HARMLESS(mremap), HARMLESS(madvise), HARMLESS(mincore), HARMLESS(membarrier),
    HARMLESS(memfd_create), HARMLESS(pipe), HARMLESS(pipe2), HARMLESS(eventfd), HARMLESS(eventfd2),
    HARMLESS(socketpair), HARMLESS(fadvise64), HARMLESS(fchdir), HARMLESS(fchmod), HARMLESS(fgetxattr),
    HARMLESS(flistxattr), HARMLESS(fsetxattr), HARMLESS(fremovexattr), HARMLESS(umask),
    HARMLESS(sched_get_priority_max), HARMLESS(sched_get_priority_min), HARMLESS(setfsuid), HARMLESS(setfsgid),
    HARMLESS(setgroups), HARMLESS(capget),

    // Unsupported, but optional: many kernels and containers lack these, so programs have a fallback
    OPTIONAL(io_uring_setup), OPTIONAL(io_setup), OPTIONAL(pidfd_open), OPTIONAL(pidfd_send_signal), OPTIONAL(openat2),
    OPTIONAL(copy_file_range), OPTIONAL(splice), OPTIONAL(tee), OPTIONAL(vmsplice), OPTIONAL(get_mempolicy),
    OPTIONAL(set_mempolicy), OPTIONAL(mbind), OPTIONAL(pkey_alloc), OPTIONAL(perf_event_open), OPTIONAL(userfaultfd),
    OPTIONAL(sched_getattr), OPTIONAL(sched_setattr), OPTIONAL(name_to_handle_at),

    // Unsupported: the run ends
    UNSUPPORTED(semget), UNSUPPORTED(semop),
    UNSUPPORTED(semctl), UNSUPPORTED(msgget), UNSUPPORTED(msgsnd), UNSUPPORTED(msgrcv),
    UNSUPPORTED(msgctl), UNSUPPORTED(getdents), UNSUPPORTED(ptrace), UNSUPPORTED(syslog), UNSUPPORTED(capset),
    UNSUPPORTED(mknod), UNSUPPORTED(uselib), UNSUPPORTED(ustat), UNSUPPORTED(sysfs),
    UNSUPPORTED(sched_rr_get_interval), UNSUPPORTED(vhangup), UNSUPPORTED(modify_ldt), UNSUPPORTED(pivot_root),
    UNSUPPORTED(_sysctl), UNSUPPORTED(adjtimex), UNSUPPORTED(chroot), UNSUPPORTED(acct), UNSUPPORTED(settimeofday),
    UNSUPPORTED(mount), UNSUPPORTED(umount2), UNSUPPORTED(swapon), UNSUPPORTED(swapoff), UNSUPPORTED(reboot),
    UNSUPPORTED(sethostname), UNSUPPORTED(setdomainname), UNSUPPORTED(iopl), UNSUPPORTED(ioperm),
    UNSUPPORTED(create_module), UNSUPPORTED(init_module), UNSUPPORTED(delete_module), UNSUPPORTED(get_kernel_syms),
    UNSUPPORTED(query_module), UNSUPPORTED(quotactl), UNSUPPORTED(nfsservctl), UNSUPPORTED(getpmsg),
    UNSUPPORTED(putpmsg), UNSUPPORTED(afs_syscall), UNSUPPORTED(tuxcall), UNSUPPORTED(security),
    UNSUPPORTED(set_thread_area), UNSUPPORTED(io_destroy), UNSUPPORTED(io_getevents), UNSUPPORTED(io_submit),
    UNSUPPORTED(io_cancel), UNSUPPORTED(get_thread_area), UNSUPPORTED(lookup_dcookie), UNSUPPORTED(epoll_ctl_old),
    UNSUPPORTED(epoll_wait_old), UNSUPPORTED(remap_file_pages), UNSUPPORTED(restart_syscall), UNSUPPORTED(semtimedop),
    UNSUPPORTED(clock_settime), UNSUPPORTED(vserver), UNSUPPORTED(mq_open), UNSUPPORTED(mq_unlink),
    UNSUPPORTED(mq_timedsend), UNSUPPORTED(mq_timedreceive), UNSUPPORTED(mq_notify), UNSUPPORTED(mq_getsetattr),
    UNSUPPORTED(kexec_load), UNSUPPORTED(add_key), UNSUPPORTED(request_key), UNSUPPORTED(keyctl),
    UNSUPPORTED(migrate_pages), UNSUPPORTED(mknodat), UNSUPPORTED(unshare), UNSUPPORTED(get_robust_list),
    UNSUPPORTED(move_pages), UNSUPPORTED(fanotify_init), UNSUPPORTED(fanotify_mark),
    UNSUPPORTED(open_by_handle_at), UNSUPPORTED(clock_adjtime), UNSUPPORTED(setns), UNSUPPORTED(process_vm_readv),
    UNSUPPORTED(process_vm_writev), UNSUPPORTED(kcmp), UNSUPPORTED(finit_module), UNSUPPORTED(seccomp),
    UNSUPPORTED(kexec_file_load), UNSUPPORTED(bpf), UNSUPPORTED(execveat), UNSUPPORTED(pkey_mprotect),
    UNSUPPORTED(pkey_free), UNSUPPORTED(io_pgetevents), UNSUPPORTED(io_uring_enter), UNSUPPORTED(io_uring_register),
    UNSUPPORTED(open_tree), UNSUPPORTED(move_mount), UNSUPPORTED(fsopen), UNSUPPORTED(fsconfig), UNSUPPORTED(fsmount),
    UNSUPPORTED(fspick), UNSUPPORTED(pidfd_getfd), UNSUPPORTED(process_madvise),
};
// clang-format on

// The table ends with Linux 5.11, the version that the simulated host reports. Any later call is optional.
static const CallRule NEWER_CALL = {"", (void (*)())report_missing, "", nullptr};

const char *current_call_name() {
    return node->thread->call.rule ? node->thread->call.rule->name : "";
}

long forward(const Call *call) {
    const long *values = call->arguments;
    return call_kernel(call->number, values[0], values[1], values[2], values[3], values[4], values[5]);
}

// Pass the current call to the kernel.
long forward_call() {
    return forward(&node->thread->call);
}

// Forward a call that can end another thread's wait for a descriptor.
long forward_and_wake() {
    long result = forward_call();
    if (result >= 0) wake_io_waiters();
    return result;
}

long dispatch_call(Call *call) {
    bool is_known = (size_t)call->number < LENGTH(RULES) && RULES[call->number].name;
    const CallRule *rule = call->rule = is_known ? &RULES[call->number] : &NEWER_CALL;
    long *values = call->arguments;
    char paths[2][PATH_MAX];
    for (int i = 0, count = 0; rule->arguments[i]; i++) {
        bool is_path = rule->arguments[i] == 'p' || rule->arguments[i] == 't';
        if (is_path) values[i] = (long)to_real_path(paths[count++], (const char *)values[i]);
    }
    // All six arguments are passed in registers, so a handler can declare just those that it needs, with their types.
    long (*handler)(long, long, long, long, long, long) = (long (*)(long, long, long, long, long, long))rule->handler;
    long result = handler(values[0], values[1], values[2], values[3], values[4], values[5]);
    release_held_socket(node->thread);
    node->thread->is_deadline_a_date = false;
    if (*rule->arguments) maybe_stall_at_file();
    if (result >= 0) count_repeated_query(call);
    if (result < 0) node->thread->poll_count++;  // such as a loop that waits for a file to appear
    // A program sees the same limits in every run, but a real host may have higher ones.
    if (result == -EMFILE) refuse("more than %ld open files", (long)DESCRIPTORS_MAX);
    return result;
}
