"""The native runtime's policy: its timing, the host that a program sees, and the program's environment.

Increase `RUNTIME_VERSION` when a change here or in the C code can change a trace.
"""

import os
import pwd
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from cluster.sim.rng import SeededRng
from cluster.user_systems.programs.options import user_python_path
from cluster.user_systems.sim.disk.file_table import FileTable

RUNTIME_VERSION: Final = 3
RUNTIME_FILE: Final = "faultline-runtime"
RANDOM_DEVICE_FILE: Final = "random_device.so"

# Thread pools follow the CPU count. With one or two, a correct program that blocks a few workers would deadlock.
_CPU_COUNT: Final = 4
_MEMORY_BYTES: Final = 8 << 30
# Above the kernel's largest PID, so that a simulated ID never names a real process
_IDS: Final = range(5_000_000, 100_000_000)
_STALL_PERCENT: Final = 5  # like the other stall and sync values, the same as in the Python shim
_US: Final = 1_000  # the runtime counts nanoseconds
_MS: Final = 1_000_000
_DAY: Final = 86_400_000 * _MS
_TIMING: Final = {
    "clock_read": 1 * _US,  # a frozen clock would produce false duplicate IDs
    "stall_max": 5 * _MS,
    "stalls_max": 2,  # between two waits of a thread, so that a long computation does not look like a pause
    "sync_min": 0,  # if set, every sync takes from this to `sync_max`, and covers only the writes before its start
    "sync_max": 2 * _MS,
    # A thread that reads the clock this often without waiting is in a busy loop, and sleeps for a growing time.
    "busy_polls": 800,  # together with the shortest sleep, they fit in one tick of a server's timers
    "empty_poll_weight": 10,  # a yield or a poll that finds nothing is a surer sign
    # The sleeps do not grow until clock reads have taken this long. Each read by a message node costs a real trap.
    "batch_time_max": 250 * _MS,
    "busy_sleep_min": 100 * _US,
    "busy_sleep_max": 25 * _MS,
    # After this many shorter waits in a row, each lasts `short_wait`. The loop would exceed a run's limit on turns.
    "short_waits_max": 100,
    "short_wait": 1 * _MS,
    "turn_calls_max": 25_000,  # so many calls take `busy_sleep_max`, about as on a real kernel
    "preemption_calls": 500,  # that a preemption counts as, so that time passes while busy threads wake each other
}

# All that a program finds in /proc and /sys, apart from `_OWN_PROC_FILES`
HOST_FILES: Final = {
    "proc/cpuinfo": "".join(f"processor\t: {cpu}\nmodel name\t: faultline\n\n" for cpu in range(_CPU_COUNT)),
    "proc/loadavg": "0.00 0.00 0.00 1/1 1\n",
    "proc/meminfo": "".join(
        f"{name}: {_MEMORY_BYTES // divisor >> 10} kB\n"
        for name, divisor in (("MemTotal", 1), ("MemFree", 2), ("MemAvailable", 2))
    ),
    **dict.fromkeys(("proc/mounts", "proc/self/mounts"), "/dev/root / ext4 rw,relatime 0 0\n"),
    "proc/self/mountinfo": "1 0 8:1 / / rw,relatime - ext4 /dev/root rw\n",
    "proc/self/cgroup": "",
    "proc/net/if_inet6": f"{1:032} 01 80 10 80 lo\n",
    "sys/devices/system/cpu/online": f"0-{_CPU_COUNT - 1}\n",
    "sys/devices/system/cpu/possible": f"0-{_CPU_COUNT - 1}\n",
}
_OWN_PROC_FILES: Final = ("maps", "fd", "cwd", "cmdline", "environ")
# Language runtimes try these in every program, and do without them. A report names one only if the program does.
OPTIONAL_HOST_FILE: Final = re.compile(
    r"/sys/(fs/cgroup|kernel/mm|devices/system)/.*|/proc/sys/(vm|crypto|net)/.*"
    r"|/proc/\d+/stat|/proc/sys/kernel/cap_last_cap"
    r"|/proc/(self/)?(cgroups|filesystems|coredump_filter|smaps|stat|version_signature)"
)
_RANDOM_DEVICE_PATH: Final = f"/faultline-{RANDOM_DEVICE_FILE}"  # LD_PRELOAD cannot hold a path with a space
# Even an unused variable can move a program's objects, and so change a run. These differ between two terminals.
_SESSION_VARIABLE: Final = re.compile(
    r"_|OLDPWD|SHLVL|COLUMNS|LINES|COLORTERM|LS_COLORS|DISPLAY|WINDOWID|STY|GPG_TTY"
    r"|(TERM|TMUX|SSH_|DBUS_|XDG_SESSION|GNOME_|KONSOLE_|KITTY_|VSCODE_|WT_|PYTEST_|DASK_|FAULTLINE_|PYTHONPATH).*"
)
_CODE_SUFFIXES: Final = (".rb", ".jar", ".class", ".java", ".clj", ".so", ".dll", ".py", ".js", ".sh", ".pl", ".lua")
_SYSTEM_DIRECTORIES: Final = ("/usr/lib", "/usr/bin/", "/usr/share/", "/lib", "/bin/", "/etc/")


class Build(NamedTuple):
    """A compiled runtime. `traps_cpuid` is whether this CPU lets it hide instructions such as RDRAND."""

    directory: Path
    traps_cpuid: bool


def build_launch(
    build: Build,
    argv: Sequence[str],
    node: str,
    variables: Mapping[str, str],
    overrides: Mapping[str, object] = {},
    inherited: Mapping[str, str] | None = None,
) -> tuple[list[str], dict[str, str]]:
    """Return the command line and the environment of a node. `variables` are those that would configure a shim.

    `overrides` replace settings and add mounts. `inherited` replaces the variables of this process.
    """
    seed = int(variables.get("FAULTLINE_SEED", 0))
    epoch_ns = int(variables.get("FAULTLINE_EPOCH_NS", 0))
    data_dir = variables.get("FAULTLINE_DATA") and os.path.realpath(variables["FAULTLINE_DATA"])
    simulated_data_dir = f"/faultline-{node}" if data_dir else ""
    values = {
        **_TIMING,
        "seed": seed,
        "first_id": choose_pid(seed),
        "simulator_pid": os.getpid(),
        "cpu_count": _CPU_COUNT,
        "memory_bytes": _MEMORY_BYTES,
        "traps_cpuid": int(build.traps_cpuid),
        "disk_mode": ("", "report", "wait").index(variables.get("FAULTLINE_DISK", "")),
        **({"reports_msync": 1} if "FAULTLINE_MAPPINGS" in variables else {}),
        "stall_percent": _STALL_PERCENT * int(variables.get("FAULTLINE_STALL_THREADS", 0)),
        "start": int(variables.get("FAULTLINE_NOW", 0)) * _US,
        "epoch": epoch_ns,
        "uptime": choose_uptime_ns(epoch_ns, node),  # unlike the node's seed, its epoch survives a restart
        "hostname": node,
        "file_table": FileTable.of_node(Path(data_dir)).path if data_dir else "",
        **({"data_dir": data_dir, simulated_data_dir: data_dir} if data_dir else {}),
        **_list_mounts(build.directory),
        **overrides,
    }
    skipped = [("skipped_stall", stall) for stall in variables.get("FAULTLINE_SKIPPED_STALLS", "").split()]
    words = [str(word) for pair in (*values.items(), *skipped) for word in pair]
    environment = {"FAULTLINE_NODE": node, "FAULTLINE_DATA": simulated_data_dir} | _build_environment(build, inherited)
    return [str(build.directory / RUNTIME_FILE), *words, "--", *argv], environment


def choose_pid(seed: int) -> int:
    """Return the simulated ID of a node's first process."""
    return _IDS[seed % len(_IDS)]


def choose_uptime_ns(seed: int, machine: str) -> int:
    """Return a machine's monotonic time at virtual time 0. Java, for one, seeds its random numbers with that clock."""
    return SeededRng(seed, "uptime", machine).between(_DAY, 2 * _DAY)


def _list_mounts(directory: Path) -> dict[str, object]:
    """Return the real path for each simulated one (see runtime/paths.c)."""
    absent = directory / "absent" / "file"  # its parent is missing too, so the program cannot create it
    mounts: dict[str, object] = {f"/proc/self/{name}": f"/proc/self/{name}" for name in _OWN_PROC_FILES}
    mounts |= {"/proc": directory / "proc", "/sys": directory / "sys", "/dev/tty": absent}
    mounts[_RANDOM_DEVICE_PATH] = directory / RANDOM_DEVICE_FILE
    with suppress(KeyError):  # an account without a name
        # A JVM would read the other JVMs' files here, and leave its own behind.
        mounts[f"/tmp/hsperfdata_{pwd.getpwuid(os.geteuid()).pw_name}"] = absent
    return mounts


def inherit_variables() -> dict[str, str]:
    return {name: value for name, value in sorted(os.environ.items()) if not _SESSION_VARIABLE.fullmatch(name)}


def _build_environment(build: Build, inherited: Mapping[str, str] | None) -> dict[str, str]:
    environment = {
        "PYTHONPATH": os.fsdecode(user_python_path()),
        **(inherit_variables() if inherited is None else inherited),
    }
    environment["GOMAXPROCS"] = "1"  # with more, Go's garbage collector can spin without a system call
    environment["PYTHONDONTWRITEBYTECODE"] = "1"  # a later run would find the cache, and so differ
    environment["PYTHONFAULTHANDLER"] = "1"  # see hangs.py
    # AddressSanitizer's leak check needs ptrace, and by default it rejects a preloaded library.
    environment["ASAN_OPTIONS"] = f"detect_leaks=0:verify_asan_link_order=0:{environment.get('ASAN_OPTIONS', '')}"
    if not build.traps_cpuid:
        environment["LD_PRELOAD"] = f"{_RANDOM_DEVICE_PATH} {environment.get('LD_PRELOAD', '')}".strip()
        environment["OPENSSL_ia32cap"] = "~0x4000000000000000:~0x40000"  # without RDRAND and RDSEED
    return environment


def is_program_code(path: str) -> bool:
    """Return whether a file that a node has read belongs to the user's program, rather than to its data or the host."""
    if path.startswith(_SYSTEM_DIRECTORIES) or path.endswith(RANDOM_DEVICE_FILE):
        return False
    return path.endswith(_CODE_SUFFIXES) or (os.path.isfile(path) and os.access(path, os.X_OK))
