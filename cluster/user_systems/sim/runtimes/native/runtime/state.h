// The state of one node. Its processes share it at a fixed address, so its pointers survive fork and exec.
//
// Invariant: only `node->thread` runs. Nothing needs a lock.
#pragma once

#include "kernel.h"

typedef int64_t Nanos;
constexpr Nanos MICROSECOND = 1'000;
constexpr Nanos MILLISECOND = 1'000'000;
constexpr Nanos SECOND = 1'000'000'000;
constexpr Nanos CLOCK_TICK = 10 * MILLISECOND;
constexpr Nanos NEVER = INT64_MAX;

// Programs hash and sort addresses, so none may depend on the host. These are in the range that sanitizers leave to
// the program. The runtime's own code is above them (see build.py).
constexpr long PROGRAM_ADDRESS = 0x555555554000;
constexpr long HEAP_ADDRESS = 0x558000000000;
constexpr long STACK_ADDRESS = 0x560000000000;
constexpr long VDSO_ADDRESS = 0x560080000000;
constexpr long STATE_ADDRESS = 0x560100000000;
constexpr long RUNTIME_STACKS_ADDRESS = 0x560300000000;

// Untouched memory costs nothing, so these are far above what a node needs. Exceeding one is reported as a limit.
enum {
    THREADS_MAX = 8192,
    PROCESSES_MAX = 256,
    TIMERS_MAX = 1024,
    EVENT_FILES_MAX = 1024,
    PENDING_SIGNALS_MAX = 1024,
    INODES_MAX = 1 << 20,
    SOCKETS_MAX = 4096,
    EPOLL_SETS_MAX = 1024,
    WATCHES_MAX = 8192,
    SHARED_SEGMENTS_MAX = 16,
    MOUNTS_MAX = 256,
    SKIPPED_STALLS_MAX = 16384,
    INPUT_BYTES_MAX = 64 << 20,
    OUTPUT_BYTES = 64 << 10,
    STACK_BYTES = 8 << 20,
    RUNTIME_STACK_BYTES = 128 << 10,
};

// The runtime's own descriptors lie above the program's limit, and below 4096, the kernel's default hard limit.
enum {
    DESCRIPTORS_MAX = 4088,
    STATE_FD = DESCRIPTORS_MAX,
    TICKS_FD,
    STDIN_WRITER_FD,
    STDOUT_FD,
    STDERR_FD,
    STDOUT_READER_FD,
    STDERR_READER_FD,
    FILE_TABLE_FD,
    FDS_END,
};

typedef enum {
    FD_UNKNOWN,
    FD_FILE,
    FD_STREAM,
    FD_STDOUT,
    FD_STDERR,
    FD_RANDOM,
    FD_EVENTS,
    FD_SOCKET,
    FD_EPOLL
} DescriptorKind;

typedef struct {
    uint16_t kind;
    uint16_t index;  // in the node's table of event files, sockets or epoll sets
} Descriptor;

// A host and a port. A host is an IPv4 address, or one of these. sim/servers/addresses.py has the same values.
typedef int64_t Address;
enum { ANY_IPV4, ANY_HOST, ANY_IPV6, LOOPBACK_IPV6, FOREIGN_HOST, PRIVATE_HOST = 0x0a000001 };
constexpr long FIRST_UNIX_HOST = 1L << 32;

enum {
    SOCKET_BYTES = 1 << 20,  // of the order of what Linux buffers on loopback, which some programs rely on
    PAYLOAD_BYTES = 64 << 10,
    SOCKET_PATH_BYTES = 109,
};

// The indexes of the socket options that have an effect
enum { REUSE_ADDRESS, REUSE_PORT, IPV6_ONLY, LINGER, RECEIVE_TIMEOUT, SEND_TIMEOUT };
enum { KEEPALIVE = SEND_TIMEOUT + 1, KEEPALIVE_IDLE, KEEPALIVE_INTERVAL, KEEPALIVE_COUNT, USER_TIMEOUT };
enum { OPTIONS_MAX = 48 };

typedef union {
    int number;
    struct linger linger;
    struct timeval time;
} Option;

typedef struct Socket {
    long id;  // 0 in a free slot
    int references;
    int family, type;
    enum { UNCONNECTED, LISTENING, CONNECTING, CONNECTED } state;  // of a stream
    Address local, remote;
    bool has_ephemeral_port;
    int error;
    bool is_read_shut, is_write_shut, has_received_end;
    bool is_connect_pending;  // until a call of connect has returned the result
    struct Socket *listener;  // until it is accepted
    struct Socket *peer;      // if it is in this node, and data goes there directly
    int queued_count;
    unsigned backlog;
    bool is_backlog_full;  // as last sent to the simulator
    char *buffer;
    long start, end;  // of the unread data
    long freed;       // since the last update of the peer's window
    long window;
    char path[SOCKET_PATH_BYTES];
    Option options[OPTIONS_MAX];
} Socket;

// What precedes a datagram's bytes in a socket's buffer
typedef struct {
    Address sender;
    long size;
} Datagram;

typedef struct {
    int references;
    bool is_kernel_first;
} EpollSet;

typedef struct {
    Descriptor set, target;
    int fd;
    struct epoll_event event;
    long queue_position;  // 0 unless it may be ready
} Watch;

typedef struct {
    key_t key;
    size_t size;
    bool is_removed;
} Segment;

typedef struct Process {
    int id;  // 0 in a free slot
    int real_id;
    int group;
    int session;
    struct Process *parent;
    int has_turn;       // the real futex on which the process waits; above 1, a token for copies.c
    bool is_suspended;  // by vfork, while the child borrows its memory
    bool is_stopped;    // by an action
    bool is_vforked;
    bool is_zombie;
    int wait_status;
    int parent_death_signal;
    Nanos start, cpu_time;
    long loaded_tls;
    long heap_end;
    char executable[PATH_MAX];
    char command[PATH_MAX];  // the path given to exec, which can be a link or a script
    struct rlimit limits[RLIM_NLIMITS];
    SignalAction actions[SIGNALS_MAX + 1];
    void *segments[SHARED_SEGMENTS_MAX];
    int event_fds_end;  // above every FD_EVENTS descriptor
    Descriptor descriptors[DESCRIPTORS_MAX];
} Process;

typedef struct {
    long number;
    long arguments[ARGUMENTS_MAX];
    const struct CallRule *rule;
} Call;

// A thread's latest loop without system calls (see spins.c)
typedef struct {
    long period;   // in instructions
    uint64_t sum;  // of the hashes of one round
    uint64_t rng;
    long parked_at;
    int suspect_calls;
    Nanos sleep;
    long seen_activity;
} Spin;

typedef enum { FREE, READY, STALLED, BUSY, SPINNING, AWAITS_TIME, AWAITS_FUTEX, AWAITS_IO, AWAITS_CHILD } ThreadState;

typedef struct {
    ThreadState state;
    int id;
    Process *process;
    char name[NAME_BYTES];

    long queue_position;
    Nanos deadline;
    bool is_deadline_a_date;  // so that a step of the wall clock moves it
    long wait_result;
    int stall_count;  // since the last wait, like the next three
    int poll_count;
    int query_count;  // among those polls
    Nanos busy_sleep;
    long seen_progress;
    int short_wait_count;
    uint64_t last_query;  // a hash of the last successful call, if that only read a status
    Nanos busy_until;     // it has been preempted, and is probably in the same loop until then
    Spin spin;
    bool is_reported_busy;

    Call call;
    Socket *held_socket;
    ucontext_t *context;  // the program's registers, on the thread's runtime stack
    void *stack_pointer;  // of the runtime, while another thread runs
    long tls;
    int *id_to_set;
    int *id_to_clear;
    void **robust_mutexes;

    const int *futex;
    unsigned futex_bits;
    bool is_futex_shared;

    SignalSet blocked;
    SignalSet awaited;          // by sigwait
    SignalSet usually_blocked;  // outside the current call, if `has_temporary_mask`
    bool has_temporary_mask;
    bool is_entering_handler;
    stack_t signal_stack;
} Thread;

typedef struct {
    Process *process;
    Thread *thread;  // nullptr while every thread blocks the signal
    siginfo_t info;
    bool is_for_any_thread;
} PendingSignal;

typedef enum { TIMER_FREE, TIMER_ALARM, TIMER_POSIX, TIMER_FILE } TimerKind;

typedef struct {
    TimerKind kind;
    Process *process;  // nullptr for a file, which processes can share
    int clock;
    Nanos deadline;
    bool is_deadline_a_date;
    Nanos interval;
    uint64_t expirations;  // that the program has not yet seen
    int overruns;          // of the last delivered signal
    int signal;
    int thread_id;
    union sigval value;
} Timer;

// A timerfd, or a signalfd if it has no timer.
typedef struct {
    int references;
    bool is_readable;
    Timer *timer;
    SignalSet signals;
} EventFile;

typedef struct {
    char simulated[PATH_MAX];
    char real[PATH_MAX];
} Mount;

// An entry of the file table
typedef struct {
    dev_t device;
    ino_t inode;     // 0 in a free slot
    long offset;     // of this record
    long number;     // that the program sees
    Nanos modified;  // 0 if the real file has the right time
    long reserved;   // the end of the preallocated space
    long writer;     // the `first_id` of the last node that wrote data, if it can lose power
} FileRecord;

typedef enum { FILE_CREATED, FILE_WRITTEN, FILE_ALLOCATED, FILE_SHORTENED, FILE_TOUCHED, FILE_CHANGED } FileEvent;

typedef enum { DISK_UNOBSERVED, DISK_REPORTED, DISK_AWAITED } DiskMode;

// The simulator's policy. settings.py explains the values.
typedef struct {
    long seed;
    long first_id;
    long simulator_pid;
    long cpu_count;
    long memory_bytes;
    long traps_cpuid;
    long disk_mode;
    Nanos sync_min;
    Nanos disk_delay;
    long disk_hangs;
    long disk_fails;
    long disk_is_full;
    long reports_msync;
    long user_id;
    long stall_percent;
    long stalls_max;
    long busy_polls;
    long empty_poll_weight;
    Nanos batch_time_max;
    long short_waits_max;
    long turn_calls_max;
    long preemption_calls;
    long first_port, port_count;
    long has_direct_loopback;
    long logs_stdout;
    long holds_first_write;  // so that gdb can attach during the first turn
    Nanos run_ahead, real_start;
    Nanos start, epoch, uptime, clock_read, stall_max, sync_max, busy_sleep_min, busy_sleep_max, short_wait;
    char hostname[MAXHOSTNAMELEN + 1];
    char data_dir[PATH_MAX];
    char file_table[PATH_MAX];
    int mount_count;
    int skipped_stall_count;
    Mount mounts[MOUNTS_MAX];
    struct {
        Nanos tick;
        long number;
    } skipped_stalls[SKIPPED_STALLS_MAX];
} Settings;

typedef struct {
    int fd;
    ino_t inode;
    dev_t device;
    long size;
    char bytes[OUTPUT_BYTES];
} Output;

typedef struct {
    Thread *thread;
    Nanos now;
    Nanos tick;  // when the current turn began
    bool has_ticked;
    Nanos state_line_tick;  // the turn of a server's latest state line, in a run with stalls
    Nanos skew;             // of the wall clock
    Nanos batch_time;       // that loops have recently spent on queries
    uint64_t schedule_rng;
    uint64_t entropy_rng;
    int next_id;
    long next_queue_position;
    long progress;               // counts the events that can end a polling loop
    long activity;               // counts those that can end a spin, which any code of another thread can
    long stall_count;            // at `tick`
    long call_count;             // in this turn, since the last output
    bool has_read_only_mapping;  // of a file in the data directory
    long syncs_since_change;
    int thread_slots, process_slots, timer_slots, socket_slots, watch_slots, pending_count;
    long socket_count, allocated_ports, inotify_watch_count;
    long input_start, input_end;  // the messages that are not yet in the program's stdin

    Settings settings;
    Output output, errors;
    Thread threads[THREADS_MAX];
    Process processes[PROCESSES_MAX];  // the node ends with the first one
    Timer timers[TIMERS_MAX];
    EventFile event_files[EVENT_FILES_MAX];
    PendingSignal pending[PENDING_SIGNALS_MAX];
    Socket sockets[SOCKETS_MAX];
    EpollSet epoll_sets[EPOLL_SETS_MAX];
    Watch watches[WATCHES_MAX];
    Segment segments[SHARED_SEGMENTS_MAX];
    char input[INPUT_BYTES_MAX];
    char socket_buffers[SOCKETS_MAX][SOCKET_BYTES];
} Node;

static Node *const node = (Node *)STATE_ADDRESS;
static Settings *const settings = (Settings *)(STATE_ADDRESS + offsetof(Node, settings));

// These also visit free slots, whose fields are zero.
#define EACH_THREAD(each) for (Thread *each = node->threads; each < node->threads + node->thread_slots; each++)
#define EACH_PROCESS(each) for (Process *each = node->processes; each < node->processes + node->process_slots; each++)
#define EACH_SOCKET(each) for (Socket *each = node->sockets; each < node->sockets + node->socket_slots; each++)
#define EACH_TIMER(each) for (Timer *each = node->timers; each < node->timers + node->timer_slots; each++)
