// Real system calls. The runtime uses the C library's headers, but none of its code: the program owns thread-local
// storage, and brings its own library. As in the kernel, a function reports an error by returning a negated errno.
#pragma once

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/netlink.h>
#include <netinet/in.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/shm.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysinfo.h>
#include <sys/time.h>
#include <sys/times.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <time.h>
#include <ucontext.h>
#include <unistd.h>

enum { PAGE_BYTES = 4096, ARGUMENTS_MAX = 6, SIGNALS_MAX = 64, NAME_BYTES = 16 };
enum { RUSAGE_BYTES = 144 };  // musl's struct rusage is longer than the kernel's

// The kernel's forms of sigset_t and struct sigaction, which differ from the C library's.
typedef uint64_t SignalSet;
typedef struct {
    void *handler;
    uint64_t flags;
    void *restorer;
    SignalSet mask;
} SignalAction;

static inline long call_kernel(long number, long a, long b, long c, long d, long e, long f) {
    register long r10 __asm__("r10") = d;
    register long r8 __asm__("r8") = e;
    register long r9 __asm__("r9") = f;
    __asm__ volatile("syscall"
                     : "+a"(number)
                     : "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9)
                     : "rcx", "r11", "memory");
    return number;
}

// KERNEL(read, fd, buffer, size) makes a real call. Omitted arguments are zero.
#define KERNEL(name, ...) KERNEL_PADDED(SYS_##name, __VA_ARGS__, 0, 0, 0, 0, 0, 0)
#define KERNEL_PADDED(number, a, b, c, d, e, f, ...) \
    call_kernel(number, (long)(a), (long)(b), (long)(c), (long)(d), (long)(e), (long)(f))

// A container's headers can be older than its kernel.
#ifndef SYS_epoll_pwait2
#define SYS_epoll_pwait2 441
#endif
#ifndef SYS_process_madvise
#define SYS_close_range 436
#define SYS_openat2 437
#define SYS_pidfd_getfd 438
#define SYS_faccessat2 439
#define SYS_process_madvise 440
#endif

// musl defines these names of system calls as aliases of its functions.
#undef pread64
#undef pwrite64
#undef prlimit64
