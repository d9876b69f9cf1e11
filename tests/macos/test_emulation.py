"""The emulation is in force in forked and executed children, and code written for Linux alone fails under it."""

import json
import subprocess
import sys

import pytest

from tests.cluster.lab.supervisor.labs import DEADLINE_S
from tests.macos.interpreter import ROOT

pytestmark = [
    pytest.mark.exhaustive,
    pytest.mark.processes,
    pytest.mark.skipif(sys.platform != "linux", reason="the emulation needs Linux"),
]

# probe: (on Linux, under the emulation)
EXPECTED = {
    "platform_name": ("linux", "darwin"),
    "nonblocking_flag": ("ok", "AttributeError"),
    "fdatasync": ("ok", "AttributeError"),
    "prctl": ("ok", "AttributeError"),
    "sigcont_to_running_child_is_reported": (False, True),
    "read_proc": ("ok", "ENOENT"),
    "readlink_proc": ("ok", "ENOENT"),
    "abstract_socket": ("ok", "ENOENT"),
    "long_socket_path": ("ok", "OSError"),
    "second_loopback_address": ("ok", "EADDRNOTAVAIL"),
    "large_udp_datagram": ("ok", "EMSGSIZE"),
    "large_unix_datagram": ("ok", "EMSGSIZE"),
    "datagram_larger_than_receive_buffer": ("ok", "EAGAIN"),
    "setsockopt_after_reset": ("ok", "EINVAL"),
    "select_dev_null": ("EPERM", "EINVAL"),
    "select_file_at_eof": ("EPERM", 0),
    "select_named_pipe_at_eof": (1, 0),
}
ON_LINUX = {probe: results[0] for probe, results in EXPECTED.items()}
EMULATED = {probe: results[1] for probe, results in EXPECTED.items()}

# Runs the probes in a grandchild that inherits no environment variable and ignores PYTHON* settings.
ISOLATED_GRANDCHILD = """
import subprocess, sys
code = "import sys; sys.path.insert(0, sys.argv[1]); "
code += "from tests.macos.probes import write_results; write_results(sys.argv[2])"
subprocess.run([sys.executable, "-I", "-c", code, *sys.argv[1:]], env={}, check=True)
"""


def run_python(python, *arguments):
    done = subprocess.run(
        [python, *arguments], cwd=ROOT, capture_output=True, text=True, timeout=DEADLINE_S, check=False
    )
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout


def drive_zygote(python, *arguments):
    return run_python(python, "-m", "tests.macos.zygote_driver", *arguments).split()


def probe_results(folder):
    return json.loads((folder / "results.json").read_text())


def test_probes_show_linux_without_the_emulation(scratch):
    drive_zygote(sys.executable, "run_probes", scratch)
    assert probe_results(scratch) == ON_LINUX


def test_emulation_applies_to_children_of_the_zygote(macos_python, scratch):
    drive_zygote(macos_python, "run_probes", scratch)
    assert probe_results(scratch) == EMULATED


def test_emulation_applies_to_a_child_with_an_empty_environment(macos_python, scratch):
    run_python(macos_python, "-c", ISOLATED_GRANDCHILD, ROOT, scratch)
    assert probe_results(scratch) == EMULATED


def test_ephemeral_ports_are_those_that_the_kernel_assigns(macos_python):
    program = "from cluster.runtime.platform.sockets import ephemeral_ports; print(ephemeral_ports())"
    assert run_python(macos_python, "-c", program) == run_python(sys.executable, "-c", program)


def test_zygote_that_relies_on_sigchld_works_on_linux(scratch):
    assert drive_zygote(sys.executable, "own_continue", scratch, "--rely-on-sigchld") == ["Continued"]


def test_zygote_that_relies_on_sigchld_misses_the_end_of_a_pause(macos_python, scratch):
    assert drive_zygote(macos_python, "own_continue", scratch, "--rely-on-sigchld") == []


@pytest.mark.parametrize(
    ("scenario", "reports"),
    [("own_continue", ["Continued"]), ("external_continue", ["Continued"]), ("continue_running_child", ["Exited"])],
)
@pytest.mark.parametrize("system", ["linux", "macos"])
def test_zygote_reports_exactly_the_real_continues(system, scenario, reports, macos_python, scratch):
    assert drive_zygote(macos_python if system == "macos" else sys.executable, scenario, scratch) == reports
