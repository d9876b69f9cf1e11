"""Which programs get the native runtime, and the reasons why it can be unavailable."""

import json
import os
import subprocess
import sys

import pytest

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.user_systems.sim.runtimes.choice import choose_runtime
from cluster.user_systems.sim.runtimes.native.build import compile_runtime, find_build
from tests.cluster.user_systems.sim.programs import run
from tests.e2e.cli_process import environment
from tests.marks import slow_except
from tests.programs import needs

pytestmark = [pytest.mark.exhaustive, needs("native")]
IDLE = """echo '{"dest":"clock","body":{"type":"idle","wake":-1}}'"""
# forbid CALL ARGUMENT COMMAND...: runs a command in which one system call fails for one first argument.
FORBID = """
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>
int main(int count, char **words) {
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ, atoi(words[1]), 0, 3),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args)),
        BPF_JUMP(BPF_JMP | BPF_JEQ, atoi(words[2]), 0, 1),
        BPF_STMT(BPF_RET, SECCOMP_RET_ERRNO | 1),
        BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
    };
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){6, rules}) || execv(words[3], words + 3);
}
"""


@pytest.mark.parametrize(
    ("script", "name"),
    [
        (f"{IDLE}; cat", "protocol"),
        (f"cat | (sleep 1; {IDLE}; cat)", "protocol"),
        (f"cat | {sys.executable} -c 'input()'", "protocol"),
        (f"{sys.executable} -c pass; cat", "native"),
        ("cat", "native"),
    ],
    ids=["tick", "slow tick", "python wrapper", "python helper", "neither"],
)
def test_only_a_program_that_never_reports_idle_is_native(tmp_path, script, name):
    assert choose_runtime(["sh", "-c", script], "auto", str(tmp_path)).name == name


@needs("go")
def test_go_source_is_built_for_the_host_on_request(tmp_path):
    source = """package main
        import ("fmt"; "os/exec"; "time")
        func main() { exec.Command("sleep", "60").Run(); fmt.Println("late"); time.Sleep(time.Hour) }"""
    (tmp_path / "main.go").write_text(source)
    argv = [str(tmp_path / "main.go")]
    with pytest.raises(UsageError, match="try --runtime native"):
        choose_runtime(argv, "auto", str(tmp_path))
    ((at_ms, line),) = run(choose_runtime(argv, "native", str(tmp_path)))
    assert (at_ms // 1_000, line) == (60, "late")


# Name -> the forbidden system call, and the reason. Without a call, the obstacle is the compiler.
OBSTACLES = {
    "container": (("135", str(0x40000)), "forbids turning off ASLR"),  # personality(ADDR_NO_RANDOMIZE), as in Docker
    "old kernel": (("157", "59"), "no Syscall User Dispatch"),  # prctl
    "no compiler": ((), "needs a C compiler; install GCC 14"),
    "old compiler": ((), "/cc does not support; install GCC 14, Clang 19 or later"),
}
OLD_COMPILER = '#!/bin/sh\ncase "$*" in *-std=gnu23*) echo "error: unrecognized option" >&2; exit 1 ;; esac\n'
EXPLAIN = "from cluster.user_systems.sim.runtimes.native.build import explain_unavailable; print(explain_unavailable())"


def install_compiler(path, script):
    path.write_text(script)
    path.chmod(0o700)


def prepare_python(tmp_path, obstacle):
    """Return the command and the environment of a Python process that cannot use the native runtime."""
    forbidden, _ = OBSTACLES[obstacle]
    if obstacle == "old compiler":
        install_compiler(tmp_path / "cc", OLD_COMPILER)
    variables = environment(tmp_path)
    command = [sys.executable]
    if forbidden:
        subprocess.run(["cc", "-xc", "-", "-o", tmp_path / "forbid"], input=FORBID.encode(), check=True)
        command = [tmp_path / "forbid", *forbidden, *command]
    else:
        variables |= {"PATH": str(tmp_path), "XDG_CACHE_HOME": str(tmp_path)}
    return command, variables


@pytest.mark.parametrize("obstacle", OBSTACLES)
def test_unavailable_runtime_has_its_reason(tmp_path, obstacle):
    _, reason = OBSTACLES[obstacle]
    python, variables = prepare_python(tmp_path, obstacle)
    assert reason in subprocess.check_output([*python, "-c", EXPLAIN], cwd=tmp_path, env=variables, text=True)


@pytest.mark.parametrize("obstacle", slow_except(OBSTACLES, ["container", "old compiler"]))
def test_sim_and_doctor_give_the_reason_and_point_to_own(tmp_path, obstacle):
    _, reason = OBSTACLES[obstacle]
    python, variables = prepare_python(tmp_path, obstacle)
    command = [*python, "-m", "tui"]
    sim, doctor = (
        subprocess.run([*command, *words], cwd=tmp_path, env=variables, capture_output=True, text=True, check=False)
        for words in (["sim", "/bin/cat", "-w", "echo"], ["doctor", "--json"])
    )
    (line,) = sim.stderr.splitlines()
    assert (sim.returncode, reason in line, line.endswith("faultline own")) == (2, True, True)
    (finding,) = (each for each in json.loads(doctor.stdout) if each["what"] == "native sim")
    assert (finding["state"], reason in finding["detail"], "own" in finding["remedy"]) == ("note", True, True)


@pytest.mark.parametrize("name", ["clang", "gcc-14", "clang-19"])
def test_old_compiler_is_passed_over_and_a_broken_one_is_quoted(tmp_path, monkeypatch, name):
    install_compiler(tmp_path / "cc", OLD_COMPILER)
    install_compiler(tmp_path / name, "#!/bin/sh\necho 'error: cannot execute cc1' >&2; exit 1\n")
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(EnvironmentFailed, match="the C compiler failed: error: cannot execute cc1"):
        compile_runtime(tmp_path)


def test_other_architecture_is_named(monkeypatch):
    monkeypatch.setattr(os, "uname", lambda: os.uname_result(("Linux", "pi", "6.6.0", "", "aarch64")))
    with pytest.raises(EnvironmentFailed, match=r"needs x86-64 Linux, not Linux 6\.6\.0 aarch64"):
        find_build.__wrapped__()
