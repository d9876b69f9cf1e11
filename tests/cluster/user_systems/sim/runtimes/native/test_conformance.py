"""Runs the C programs in programs/ in the native runtime, and compares it with the real kernel."""

import os
import re
import shutil
import signal
import subprocess
import tempfile
from functools import cache
from pathlib import Path

import psutil
import pytest

from cluster.sim.rng import SeededRng
from cluster.user_systems.sim.runtimes.choice import resolve_native
from cluster.user_systems.sim.runtimes.native.build import SOURCE_DIR, compile_runtime, find_build
from cluster.user_systems.sim.runtimes.process import NodeProcess
from cluster.user_systems.sim.runtimes.turns import NodeExited, NodeRefused
from tests.cluster.user_systems.sim.disk.test_machine import make_machine
from tests.cluster.user_systems.sim.programs import run
from tests.programs import needs

pytestmark = [pytest.mark.exhaustive, needs("native")]

PROGRAMS_DIR = Path(__file__).parent / "programs"
FAMILIES = [
    "threads",
    "processes",
    "signals",
    "clocks",
    "timers",
    "streams",
    "descriptors",
    "files",
    "host",
    "randomness",
]
# A static program differs in how it is loaded, sets up its threads and finds the vDSO.
STATIC_IN_CI = ("threads", "processes", "clocks")
C_FLAGS = ["-std=gnu23", "-D_GNU_SOURCE", "-pthread", "-Wall", "-Wextra"]
CPP_FLAGS = ["-std=c++23", "-Wall", "-Wextra"]
LINK_FLAGS = {"dynamic": [], "static": ["-static"], "sanitized": ["-fsanitize=address"]}
TURNS_MAX = 5_000  # far more than any program needs, unless the runtime wakes it for nothing


@pytest.fixture(scope="session")
def build(tmp_path_factory):
    """Return a function that compiles a program once, and returns its path."""
    folder = tmp_path_factory.mktemp("native")

    @cache
    def build_program(source, linking="dynamic"):
        compiler, flags = ("c++", CPP_FLAGS) if source.endswith(".cpp") else ("cc", C_FLAGS)
        compiled, program = folder / f"{source}.o", folder / f"{Path(source).stem}-{linking}"
        if not compiled.exists():
            subprocess.run([compiler, *flags, "-c", PROGRAMS_DIR / source, "-o", compiled], check=True)
        subprocess.run([compiler, "-pthread", *LINK_FLAGS[linking], compiled, "-o", program], check=True)
        return str(program)

    return build_program


def run_on_kernel(folder, program):
    environment = os.environ | {"FAULTLINE_DATA": tempfile.mkdtemp(dir=folder)}
    return subprocess.check_output([program], env=environment, input="", text=True).splitlines()


def simulate(folder, *command, seed=0, **options):
    """Run a program until it exits with 0, and return its output."""
    lines = []
    with NodeProcess(resolve_native(command), "n0", seed, data_dir=tempfile.mkdtemp(dir=folder), **options) as process:
        try:
            turn = process.start()
            for _ in range(TURNS_MAX):
                lines += turn.lines
                assert turn.wake is not None, f"deadlock after {lines[-1:]}"
                turn = process.tick(turn.wake, [])
        except NodeExited as error:
            if error.status:
                raise
            return [line.decode() for line in lines + error.turn.lines]
    pytest.fail(f"too many turns after {lines[-1:]}")


def assert_checks_pass(lines):
    assert lines
    assert [line for line in lines if line.startswith("FAILED")] == []


def use_build(monkeypatch, **changes):
    monkeypatch.setattr(
        "cluster.user_systems.sim.runtimes.native.launch.find_build", lambda: find_build()._replace(**changes)
    )


@pytest.mark.parametrize(
    ("family", "linking"),
    [
        *((family, "dynamic") for family in FAMILIES),
        *(
            pytest.param(family, "static", marks=() if family in STATIC_IN_CI else pytest.mark.slow)
            for family in FAMILIES
        ),
    ],
)
def test_program_prints_the_same_as_on_the_kernel(build, tmp_path, family, linking):
    program = build(f"{family}.c", linking)
    expected = run_on_kernel(tmp_path, program)
    assert_checks_pass(expected)
    assert simulate(tmp_path, program) == expected
    for seed in (1, 2):
        assert simulate(tmp_path, program, seed=seed, stall_threads=True) == expected


def test_spins_end_as_on_the_kernel_and_repeat_exactly(build, tmp_path):
    program = build("spins.c")
    expected = run_on_kernel(tmp_path, program)
    assert_checks_pass(expected)
    assert simulate(tmp_path, program) == expected
    first, again = (simulate(tmp_path, program, "values", seed=1, stall_threads=True) for _ in range(2))
    assert first == again
    assert len({line.split()[1] for line in first if line.startswith("phase")}) > 1


def test_real_host_is_hidden(build, tmp_path):
    assert_checks_pass(simulate(tmp_path, build("isolation.c")))


def test_programs_make_every_emulated_call(build, tmp_path, monkeypatch):
    table = (SOURCE_DIR / "runtime/calls.c").read_text()
    emulated = set(re.findall(r"[A-Z]\((\w+)", table[table.index("// Emulated") : table.index("// For servers")]))
    assert {"clone", "renameat2", "rseq"} <= emulated
    directory = shutil.copytree(find_build().directory, tmp_path / "runtime")
    logger = ["-I", str(SOURCE_DIR / "runtime"), "-include", str(PROGRAMS_DIR / "call_log.h")]
    compile_runtime(directory, "-finstrument-functions", *logger)
    use_build(monkeypatch, directory=directory)

    def list_calls(name):
        return re.findall(r"called (\w+)", "\n".join(simulate(tmp_path, build(f"{name}.c"))))

    uncompared = emulated.difference(*map(list_calls, FAMILIES))
    assert uncompared <= {"connect", "sync", "syncfs", "clone3", "rseq"}
    assert uncompared <= set(list_calls("isolation"))


@pytest.mark.parametrize("linking", ["dynamic", "static"])
def test_random_values_follow_the_seed(build, tmp_path, linking):
    program = build("randomness.c", linking)
    first, again, other = (simulate(tmp_path, program, "values", seed=seed, stall_threads=True) for seed in (1, 1, 2))
    assert first == again
    assert [line.split()[0] for line in first if line in other] == ["addresses"]


@needs("c++")
@pytest.mark.parametrize("traps_cpuid", [True, False])
def test_cpp_random_device_follows_the_seed(build, tmp_path, monkeypatch, traps_cpuid):
    if traps_cpuid and not find_build().traps_cpuid:
        pytest.skip("this CPU cannot trap cpuid")
    use_build(monkeypatch, traps_cpuid=traps_cpuid)
    first, again, other = (simulate(tmp_path, build("random_device.cpp"), seed=seed) for seed in (1, 1, 2))
    assert first == again != other


def test_address_sanitizer_accepts_the_runtime(build, tmp_path, monkeypatch):
    use_build(monkeypatch, traps_cpuid=False)
    assert_checks_pass(simulate(tmp_path, build("randomness.c", "sanitized")))


def test_file_operations_are_reported(build, tmp_path):
    runtime = resolve_native([build("storage.c"), "rename, fsync directory"])
    with NodeProcess(runtime, "n0", 0, data_dir=str(tmp_path)) as process:
        assert list(map(str, process.start().operations)) == [
            "create value",
            "write value",
            "sync .",
            "mkdir drafts",
            "create drafts/next",
            "write drafts/next",
            "fsync drafts/next",
            "rename drafts/next to value",
            "remove drafts",
            "fsync .",
        ]


DURABLE = [
    "write, fsync",
    "write, fdatasync",
    "write, syncfs",
    "write, msync",
    "O_SYNC",
    "RWF_DSYNC",
    "mmap",
    "rename, fsync directory",
]
VOLATILE = ["write", "write, sync_file_range", "write, fsync directory", "rename"]


@pytest.mark.parametrize("method", DURABLE + VOLATILE)
def test_power_loss_can_discard_only_unsynced_data(build, tmp_path, method):
    data_dir = tmp_path / "data"
    machine = make_machine(data_dir, is_native=True)
    runtime = resolve_native([build("storage.c"), method])
    with NodeProcess(runtime, "n0", 0, data_dir=str(data_dir), machine=machine) as process:
        assert process.start().wake is None
    assert (data_dir / "value").read_text() == "new"
    machine.disk.lose_power(keep_chance=0, create_rng=lambda _change: SeededRng(0))
    assert (data_dir / "value").read_text() == ("new" if method in DURABLE else "old")


REFUSALS = {
    "threads": "more than 8192 threads",
    "processes": "more than 256 processes",
    "files": r"more than \d+ open files",
    "timers": "more than 1024 timers",
    "signalfds": "more than 1024 timerfds and signalfds",
    "signals": "more than 1024 pending signals",
    "stack": "more than 8 MiB of stack",
    "arguments": "a script with more than 65536 arguments",
    "unsupported call": "the system call inotify_init1",
    "optional call": "after using the system call io_uring_setup",
    "newer call": "after using the system call 999",
    **{call: rf"sockets \({call}\)" for call in ("bind", "connect", "sendto")},
    **{
        call: f"{call} with the option"
        for call in ("setsockopt", "clone", "futex", "fcntl", "ioctl", "prctl", "renameat2")
    },
    "stop": "a signal that stops a process",
    "parent": "a signal to the node's parent",
    "other limits": "the limits of another process",
    "CPU timer": "a timer on CPU time",
    "robust mutex": "a robust mutex",
    "passed timerfd": "a timerfd or signalfd that is sent",
    "named pipe": "a named pipe",
    "terminal": "a terminal",
    "removed program": "an executable without a path",
    "foreign program": "not built for x86-64",
    "invalid result": "invalid pointer to clock_gettime",
    "invalid path": "invalid pointer to open",
    "invalid buffer": "invalid pointer to write",
}


@pytest.mark.parametrize("case", REFUSALS)
def test_limit_of_the_runtime_is_refused_by_name(build, tmp_path, case):
    os.mkfifo(tmp_path / "fifo")
    with pytest.raises(NodeRefused, match=REFUSALS[case]):
        simulate(tmp_path, build("refusals.c"), case)


def test_too_much_unread_input_is_refused(build, tmp_path):
    with NodeProcess(resolve_native([build("storage.c"), "write"]), "n0", 0, data_dir=str(tmp_path)) as process:
        process.start()
        with pytest.raises(NodeRefused, match="more than 64 MiB of unread input"):
            process.tick(1, [b"x" * (1 << 20)] * 65)


@pytest.mark.parametrize(
    ("case", "status"), [("own exit", 1), ("own fault", -signal.SIGSEGV), ("own abort", -signal.SIGABRT)]
)
def test_failure_of_the_program_is_an_exit(build, tmp_path, case, status):
    with pytest.raises(NodeExited) as raised:
        simulate(tmp_path, build("refusals.c"), case)
    assert raised.value.status == status


@pytest.mark.parametrize("ending", ["2>/dev/null || exit 1", "; cat"], ids=["exits", "logs the error"])
def test_failure_after_a_missing_proc_file_is_not_blamed_on_the_program(ending):
    with pytest.raises(NodeRefused, match="after using /proc/uptime, which cannot be simulated"):
        run(resolve_native(["sh", "-c", f"LC_ALL=C cat /proc/uptime {ending}"]))


def test_tolerated_proc_file_is_named_unless_every_runtime_tries_it():
    runtime = resolve_native(["sh", "-c", "cat /proc/uptime /proc/self/mountinfo 2>/dev/null; cat"])
    with NodeProcess(runtime, "n0", 0) as node:
        assert list(node.start().missing) == ["/proc/uptime"]


def test_kill_from_outside_is_not_blamed_on_the_program():
    with NodeProcess(resolve_native(["cat"]), "n0", 0) as node:
        node.start()
        psutil.Process(node.pid).kill()
        with pytest.raises(NodeRefused, match="the native runtime failed: n0 was killed by SIGKILL"):
            node.tick(1, [])
