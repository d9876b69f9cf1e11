"""Python and psutil names that macOS lacks. The emulation removes them, and an architecture test forbids them."""

import re

_PATTERNS = {
    "os": (
        "fdatasync pipe2 posix_fallocate posix_fadvise POSIX_FADV_.* O_DIRECT O_TMPFILE O_PATH O_NOATIME O_RSYNC "
        "O_LARGEFILE sched_[gs]et(affinity|param|scheduler) sched_rr_get_interval SCHED_(BATCH|IDLE|RESET_ON_FORK) "
        "pidfd_open P_PIDFD waitid memfd_create MFD_.* eventfd.* EFD_.* timerfd_.* TFD_.* splice SPLICE_.* "
        "copy_file_range getrandom GRND_.* RWF_.* (get|set|list|remove)xattr XATTR_.* [gs]etres[ug]id unshare setns "
        "CLONE_.*"
    ),
    "socket": (
        "SOCK_NONBLOCK SOCK_CLOEXEC SO_(PEERCRED|PEERSEC|PASSCRED|PASSSEC|DOMAIN|PROTOCOL|PRIORITY|MARK|INCOMING_.*) "
        "SCM_CREDENTIALS MSG_(MORE|CONFIRM|ERRQUEUE|FASTOPEN|CMSG_CLOEXEC) "
        "IP_(TRANSPARENT|BIND_ADDRESS_NO_PORT|RECVERR) "
        "TCP_(CORK|QUICKACK|KEEPIDLE|USER_TIMEOUT|DEFER_ACCEPT|INFO|CONGESTION|LINGER2|SYNCNT|WINDOW_CLAMP) "
        "AF_(NETLINK|PACKET|VSOCK|ALG)"
    ),
    "select": "epoll EPOLL.* POLLRDHUP",
    "selectors": "EpollSelector",
    "signal": "pidfd_send_signal sigwaitinfo sigtimedwait SIGRTMIN SIGRTMAX SIGPWR SIGPOLL SIGCLD SIGSTKFLT",
    "resource": "prlimit RLIMIT_(MSGQUEUE|NICE|RTPRIO|RTTIME|SIGPENDING|OFILE) RUSAGE_THREAD",
    "fcntl": "F_[GS]ETPIPE_SZ F_[GS]ETSIG F_NOTIFY F_(ADD|GET)_SEALS F_SEAL_.* FICLONE.*",
    "mmap": (
        "MAP_(POPULATE|DENYWRITE|EXECUTABLE|STACK) MADV_(DONTFORK|DOFORK|HUGEPAGE|NOHUGEPAGE|REMOVE|DONTDUMP|DODUMP)"
    ),
    "time": "CLOCK_BOOTTIME CLOCK_TAI pthread_getcpuclockid",
}
LINUX_ONLY = {module: re.compile("|".join(names.split())) for module, names in _PATTERNS.items()}
PSUTIL_PROCESS_METHODS = ("cpu_affinity", "cpu_num", "io_counters", "ionice", "memory_maps", "rlimit")
LINUX_ONLY_PATH = re.compile(r"/(proc|sys|dev/shm|dev/pts|dev/full)(/|$)")
