// The functions that the runtime's files share. Each is explained where it is defined. `emulate_NAME` takes the
// arguments of the system call NAME, and returns its result.
#pragma once

#include <stdarg.h>

#include "state.h"

// The runtime is linked at a high address, and nothing relocates it. Hidden symbols are reached by relative addresses.
#pragma GCC visibility push(hidden)

#define LENGTH(array) (sizeof(array) / sizeof *(array))
constexpr SignalSet ALL_SIGNALS = ~(SignalSet)0;
#define PARENT_ID (settings->first_id - 1)  // of the imaginary process that started the node, and leads its session

typedef struct CallRule {
    const char *name;
    void (*handler)();
    // A letter for each argument: p for a path, d for its directory, t for a link's target, and f for an open file.
    const char *arguments;
    const char *operation;  // the disk model's name for the change
} CallRule;

static inline Process *current_process() {
    return node->thread->process;
}

static inline bool is_call(long number) {
    return node->thread->call.number == number;
}

static inline SignalSet signal_bit(int signal) {
    return (SignalSet)1 << (signal - 1);
}

enum { READABLE = POLLIN | POLLRDNORM, WRITABLE = POLLOUT | POLLWRNORM };

static inline bool has_network() {
    return settings->port_count;
}

static inline Address to_address(long host, int port) {
    return host << 16 | port;
}

static inline long host_of(Address address) {
    return address >> 16;
}

static inline int port_of(Address address) {
    return address & 0xffff;
}

static inline Descriptor to_descriptor(const Socket *socket) {
    return (Descriptor){FD_SOCKET, socket - node->sockets};
}

static inline long count_unread(const Socket *socket) {
    return socket->end - socket->start;
}

// addresses.c
void read_socket_path(char *path, const struct sockaddr *name, socklen_t size);
Address read_address(const Socket *socket, const struct sockaddr *name, socklen_t size);
Address read_destination(const Socket *socket, const struct sockaddr *name, socklen_t size);
Address find_source(const Socket *socket, Address destination);
void write_address(const Socket *socket, Address address, struct sockaddr *name, socklen_t *size);
bool is_address_taken(const Socket *socket, Address address);
int allocate_port();

// calls.c
[[noreturn]] void refuse_option(long option);
const char *current_call_name();
long forward(const Call *call);
long forward_call();
long forward_and_wake();
long dispatch_call(Call *call);

// clocks.c
bool is_valid_time(const struct timespec *time);
Nanos from_timespec(const struct timespec *time);
struct timespec to_timespec(Nanos time);
Nanos from_timeval(const struct timeval *time);
struct timeval to_timeval(Nanos time);
bool is_cpu_clock(int clock);
bool is_wall_clock(int clock);
void step_wall_clock(Nanos skew);
Nanos deadline_after(const struct timespec *duration);
Nanos deadline_at(int clock, const struct timespec *time);
Nanos time_until(Nanos deadline);
Nanos read_clock(int clock);
long emulate_clock_gettime(int clock, struct timespec *time);
long emulate_clock_getres(int clock, struct timespec *resolution);
long emulate_gettimeofday(struct timeval *time, struct timezone *zone);
long emulate_time(time_t *result);
long emulate_times(struct tms *times);
long emulate_getrusage(int who, struct rusage *usage);
long emulate_clock_nanosleep(int clock, int flags, const struct timespec *time, struct timespec *remaining);
long emulate_nanosleep(const struct timespec *duration, struct timespec *remaining);

// copies.c
void offer_own_copy(Process *own, int token);
void offer_node_copy(int token);

// descriptors.c
void move_descriptor(int fd, int target);
DescriptorKind classify_descriptor(int fd);
Descriptor find_descriptor(int fd);
void retain_descriptor(Descriptor descriptor);
void attach_descriptor(int fd, Descriptor descriptor);
void forget_closed_descriptors();
long emulate_close(unsigned fd);
long close_descriptors(unsigned first, unsigned last, int flags);
long emulate_close_range(unsigned first, unsigned last, int flags);
long emulate_dup(int fd);
long emulate_flock(int fd, int operation);
long emulate_fcntl(unsigned fd, int command, long argument);
long emulate_ioctl(int fd, unsigned request, int *argument);

// disk.c
long change_files();
long emulate_fallocate(int fd, int mode, long offset, long length);
long emulate_renameat2(int source_fd, const char *source, int target_fd, const char *target, int flags);
long emulate_sync();
long emulate_fsync(int fd);
long write_file(int fd, const struct iovec *parts, long part_count);
void report_import(int fd);
long emulate_openat(int directory_fd, const char *path, int flags);
long emulate_open(const char *path, int flags);
long emulate_mmap(void *address, size_t size, int protection, int flags, int fd);
long emulate_mprotect(unsigned long address, size_t size, int protection);
long emulate_msync(void *address, size_t size, int flags);

// epoll.c
long emulate_epoll_create();
void remove_watches(Descriptor closed);
void trigger_watches(Descriptor target, int events);
int poll_emulated(Descriptor descriptor);
long emulate_epoll_ctl(int set_fd, int operation, int fd, const struct epoll_event *event);
long collect_events(int fd, struct epoll_event *events, int room);

// event_files.c
EventFile *find_event_file(int fd);
void release_event_file(EventFile *file);
void refresh_event_files();
long read_event_file(int fd, void *buffer, size_t size);
long emulate_timerfd_create(int clock, int flags);
long emulate_timerfd_settime(int fd, int flags, const struct itimerspec *value, struct itimerspec *old_value);
long emulate_timerfd_gettime(int fd, struct itimerspec *value);
long emulate_signalfd4(int fd, const SignalSet *signals, size_t size, int flags);
long emulate_inotify(int flags);

// file_status.c
long emulate_stat(long file, struct stat *status);
long emulate_newfstatat(int directory_fd, long path, struct stat *status);
long emulate_statx(int directory_fd, const char *path, int flags, int mask, void *result);
long emulate_lseek(int fd, long offset, int origin);
long emulate_statfs(long file, void *result);
long emulate_getdents64(int fd, char *buffer, unsigned size);

// file_table.c
FileRecord find_record(const struct stat *status);
FileRecord observe_file(const struct stat *status);
void record_change(int fd, const char *path, FileEvent event);
void record_entry_change(int directory_fd, const char *path);
void open_file_table();

// futex.c
long wake_futex(const int *address, int limit, unsigned bits);
long emulate_futex(const int *address, int operation, int value, const struct timespec *timeout, const int *target,
                   int extra);

// go_select.c
void patch_go_select(int fd, long start);
bool count_go_selects(greg_t *saved);

// host.c
long emulate_uname(struct utsname *names);
long emulate_sysinfo(struct sysinfo *info);
long emulate_sched_getaffinity(int id, unsigned size, uint64_t *cpus);
long emulate_getcpu(unsigned *cpu, unsigned *numa_node);
long emulate_sched_getparam(int id, int *priority);
long emulate_getpriority();
long get_account();
long get_accounts(unsigned *real, unsigned *effective, unsigned *saved);
long emulate_getgroups();
long set_account();
void set_default_limits(Process *process);
long emulate_prlimit64(int id, unsigned resource, const struct rlimit *limit, struct rlimit *old_limit);
long emulate_getrlimit(int resource, struct rlimit *limit);
long emulate_setrlimit(int resource, const struct rlimit *limit);
long emulate_personality(int persona);
long emulate_prctl(int option, char *argument);

// instructions.c
void trap_instructions();
bool emulate_instruction(greg_t *saved);

// interfaces.c
void list_interfaces(Socket *socket, const struct nlmsghdr *request);
long control_interface(unsigned request, void *argument);

// loader.c
long map_memory(long address, long size);
long copy_auxiliary_vector(void *buffer, size_t size);
[[noreturn]] void run_program(char **arguments, char **environment);
long emulate_execve(char *path, char **arguments, char **environment);
long emulate_brk(long end);

// network.c
Socket *create_socket(int family, int type);
Socket *find_socket(int fd);
Socket *hold_socket(int fd);
void release_held_socket(Thread *thread);
void withdraw_socket(Socket *socket, bool is_abrupt);
void release_socket(Socket *socket);
int poll_socket(const Socket *socket);
void notify_socket(const Socket *socket, int events);
void update_backlog(Socket *listener);
void queue_data(Socket *socket, const void *bytes, long size);
void queue_datagram(Socket *socket, Address sender, const void *bytes, long size);
void receive_packet(const char *kind, char *arguments);
[[gnu::format(printf, 1, 2)]] void send_packet(const char *pattern, ...);
void send_payload(const char *kind, long id, long number, const char *bytes, long size);

// operands.c
uint64_t read_changed_operand(const greg_t *registers);

// paths.c
const char *to_real_path(char *buffer, const char *path);
long to_simulated_path(char *buffer, const char *path);
bool is_kernel_path(const char *path);
bool is_host_file(const char *path);
long open_missing_file(const char *path);
void read_descriptor_path(char *buffer, int fd);
bool to_place(char *place, const char *real_path);
bool locate_descriptor(char *place, int fd);
bool resolve_entry(char *result, int directory_fd, const char *path);
bool locate_entry(char *place, int directory_fd, const char *path);
void report_if_outside(int fd);
void report_if_name_outside(int directory_fd, const char *path);
long emulate_readlinkat(int directory_fd, const char *path, char *buffer, int size);
long emulate_readlink(const char *path, char *buffer, int size);
long emulate_getcwd(char *buffer, size_t size);

// polling.c
long emulate_poll(struct pollfd *fds, unsigned count, int timeout_ms);
long emulate_ppoll(struct pollfd *fds, unsigned count, struct timespec *timeout, const SignalSet *mask);
long emulate_epoll_pwait(int fd, struct epoll_event *events, int count, int timeout_ms, const SignalSet *mask);
long emulate_epoll_pwait2(int fd, struct epoll_event *events, int count, const struct timespec *timeout,
                          const SignalSet *mask);
long emulate_select(int count, fd_set *readers, fd_set *writers, fd_set *errors, struct timeval *timeout);
long emulate_pselect6(int count, fd_set *readers, fd_set *writers, fd_set *errors, struct timespec *timeout,
                      const SignalSet **mask);

// process_files.c
long open_process_file(const char *path);
void send_process_files();
bool is_neighbor(int id);

// processes.c
Process *create_process(Process *parent);
Process *find_process(int id);
int to_simulated_id(int real_id);
void finish_exec();
[[noreturn]] void end_process(int wait_status);
long emulate_exit_group(int code);
bool is_selected(const Process *process, int selector);
long emulate_wait4(int selector, int *status, int options, struct rusage *usage);
long emulate_waitid(int type, int id, siginfo_t *info, int options, struct rusage *usage);
long emulate_getpid();
long find_parent_id(const Process *process);
long emulate_getppid();
long emulate_getpgid(int id);
long emulate_setpgid(int id, int group);
long emulate_getsid(int id);
long emulate_setsid();

// random.c
uint64_t next_random(uint64_t *state);
long random_below(long limit);
long fill_random(char *buffer, long size);

// scheduler.c
void switch_stack(void **save, void *load);
long fork_onto_stack(long flags, void *load);
void *prepare_stack(void *top, void (*function)());
void wake_thread(Thread *thread, long result);
void wake_io_waiters();
bool pass_turn(const Process *own);
void await_turn(Process *own);
void switch_from(Thread *own);
long suspend(ThreadState state, Nanos deadline);
long block(ThreadState state, Nanos deadline);
void count_empty_poll();
void count_queries(int count);
void count_repeated_query(const Call *call);
void yield_after_wake();
void sleep_if_busy();
void suspend_spinner(bool is_new_cycle);
void end_long_turn();
long emulate_sched_yield();
void interrupt_thread(Nanos duration);
void maybe_stall();

// shared_memory.c
long emulate_shmget(key_t key, size_t size, int flags);
long emulate_shmat(int id, void *address, int flags);
long emulate_shmdt(const void *address);
long emulate_shmctl(int id, int command, struct shmid_ds *status);

// signal_frames.c
void enter_handler(const SignalAction *action, const siginfo_t *info, SignalSet later_mask);
long emulate_rt_sigreturn();
long emulate_sigaltstack(const stack_t *stack, stack_t *old_stack);

// signals.c
siginfo_t describe_signal(int signal, int code, const Process *sender);
long send_signal(Process *process, Thread *thread, siginfo_t info);
void receive_signal(const char *arguments);
void raise_broken_pipe();
SignalSet list_pending_signals();
void discard_signals(const Process *process, const Thread *thread, SignalSet signals);
bool take_signal(SignalSet signals, siginfo_t *info);
bool has_interrupting_signal();
void end_if_killed();
void set_blocked_signals(SignalSet signals);
void use_temporary_mask(const SignalSet *mask);
long allow_restart(long result);
void deliver_signals();
void deliver_fault(const siginfo_t *info);
long emulate_rt_sigaction(int signal, const SignalAction *action, SignalAction *old_action);
long emulate_rt_sigprocmask(int how, const SignalSet *signals, SignalSet *old_signals);
long emulate_rt_sigpending(SignalSet *signals);
long emulate_pause();
long emulate_rt_sigsuspend(const SignalSet *mask);
long emulate_rt_sigtimedwait(const SignalSet *signals, siginfo_t *result, const struct timespec *timeout);
long emulate_kill(int selector, int signal);
long emulate_tgkill(int process_id, int id, int signal);
long emulate_tkill(int id, int signal);
long emulate_rt_sigqueueinfo(int id, int signal, const siginfo_t *details);
long emulate_rt_tgsigqueueinfo(int process_id, int id, int signal, const siginfo_t *details);

// simulator.c
void connect_simulator();
void flush_output(Output *output);
void write_output(Output *output, const char *bytes, long size);
[[gnu::format(printf, 1, 2)]] void report(const char *pattern, ...);
[[noreturn]] void end_node();
[[noreturn, gnu::format(printf, 1, 2)]] void refuse(const char *pattern, ...);
void await_response();
bool feed_stdin();
Nanos await_tick(Nanos wake, bool is_interrupted);

// socket_options.c
void set_default_options(Socket *socket);
bool has_timeouts(const Socket *socket);
void send_timeouts(const Socket *socket);
long emulate_setsockopt(int fd, int level, int name, const void *value, socklen_t size);
long emulate_getsockopt(int fd, int level, int name, void *result, socklen_t *size);

// socket_transfers.c
long count_readable(const Socket *socket);
long emulate_sendmsg(int fd, const struct msghdr *message, int flags);
long emulate_recvmsg(int fd, struct msghdr *message, int flags);
long emulate_sendto(int fd, void *buffer, size_t size, int flags, struct sockaddr *name, socklen_t name_size);
long emulate_recvfrom(int fd, void *buffer, size_t size, int flags, struct sockaddr *name, socklen_t *name_size);
long transfer_messages(int fd, struct mmsghdr *messages, unsigned count, int flags, const struct timespec *timeout);

// sockets.c
long refuse_sockets();
long emulate_socket(int family, int type_and_flags, int protocol);
long await_socket(int fd, int flags, struct timeval timeout, Nanos *deadline);
void ensure_bound(Socket *socket);
long emulate_bind(int fd, const struct sockaddr *name, socklen_t size);
long emulate_listen(int fd, unsigned backlog);
long emulate_accept4(int fd, struct sockaddr *name, socklen_t *size, int flags);
long take_socket_error(Socket *socket);
long emulate_connect(int fd, const struct sockaddr *name, socklen_t size);
long emulate_shutdown(int fd, unsigned how);
long emulate_getsockname(int fd, struct sockaddr *name, socklen_t *size);
long emulate_getpeername(int fd, struct sockaddr *name, socklen_t *size);

// spins.c
constexpr int SPIN_SIGNAL = SIGURG;  // ignored by default, as it must be during an exec
enum { TRAP_FLAG = 1 << 8 };
void end_steps(greg_t *saved);
bool follow_step(const siginfo_t *info, ucontext_t *context);
void follow_spin_timer(const siginfo_t *info, greg_t *saved);
void watch_for_spin();
void start_spin_timers();

// start.c
long require(long result, const char *problem);
// End the run without a verdict if the runtime's own state is wrong. For what a program can cause, use `refuse`.
#define ASSERT(condition) ((condition) ? 0 : require(-ENOTRECOVERABLE, "assertion failed: " #condition))
[[noreturn]] void exit_runtime();
void read_setting(const char *name, const char *value);

// text.c
void *memcpy(void *target, const void *source, size_t size);
void *memset(void *target, int byte, size_t size);
long text_length(const char *text);
const char *skip_prefix(const char *text, const char *prefix);
bool is_same_text(const char *one, const char *other);
long take_number(const char **cursor);
long format_list(char *buffer, long size, const char *pattern, va_list values);
[[gnu::format(printf, 3, 4)]] long format(char *buffer, long size, const char *pattern, ...);
char *encode_bytes(char *cursor, const char *bytes, long size);
char *encode_base64(char *buffer, const char *text);
long decode_base64(char *bytes, const char *text);

// threads.c
Thread *create_thread(Process *process);
void remove_thread(Thread *thread);
Thread *find_thread(int id);
long emulate_clone(long flags, long stack, int *parent_id, int *child_id, long tls);
long emulate_fork();
void check_robust_mutexes(const Thread *thread);
long emulate_exit(int code);
long emulate_gettid();
long emulate_set_tid_address(int *address);
long emulate_set_robust_list(void **head);
long emulate_arch_prctl(int option, long *value);

// timers.c
Timer *create_timer(TimerKind kind, int clock);
void remove_timers(const Process *process, TimerKind kind);
Nanos expire_timers();
long get_timer(const Timer *timer, struct itimerspec *value);
long set_timer(Timer *timer, int flags, const struct itimerspec *value, struct itimerspec *old_value);
long emulate_alarm(unsigned seconds);
long emulate_getitimer(int which, struct itimerval *value);
long emulate_setitimer(int which, const struct itimerval *value, struct itimerval *old_value);
int take_overruns(int id);
long emulate_timer_create(int clock, const struct sigevent *event, int *id);
long emulate_timer_settime(int id, int flags, const struct itimerspec *value, struct itimerspec *old_value);
long emulate_timer_gettime(int id, struct itimerspec *value);
long emulate_timer_getoverrun(int id);
long emulate_timer_delete(int id);

// transfers.c
void maybe_stall_at_file();
long emulate_readv(int fd, const struct iovec *parts, int count);
long emulate_writev(int fd, const struct iovec *parts, int count);
long emulate_preadv2(int fd, const struct iovec *parts, int count, long offset, long unused, int flags);
long emulate_pwritev2(int fd, const struct iovec *parts, int count, long offset, long unused, int flags);
long emulate_read(int fd, void *buffer, size_t size);
long emulate_write(int fd, void *buffer, size_t size);
long transfer_on_pair(int fd, bool is_write, const struct iovec *parts, long count, int flags);
long emulate_sendfile(int target, int source, off_t *offset, size_t size);

// traps.c
bool is_runtime_code(long address);
stack_t find_runtime_stack(const Thread *thread);
[[noreturn]] void resume_program();
void trap_system_calls(Process *own);
void install_traps();

// vdso.c
long map_vdso();

#pragma GCC visibility pop
