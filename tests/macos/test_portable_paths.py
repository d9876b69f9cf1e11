"""Runs the unit tests of platform-dependent code a second time, in a pytest process with macOS behaviour imposed."""

import subprocess
import sys
import xml.etree.ElementTree as ET

import pytest

from tests.macos.interpreter import ROOT

TESTS = (
    "tests/cluster/runtime/test_platform.py",
    "tests/cluster/processes/test_ports.py::test_the_systems_own_ports",
    "tests/cluster/lab/node/test_transport.py::test_gossip_near_the_datagram_limit_arrives",
    "tests/cluster/lab/node/test_transport.py::test_connection_reset_before_setup_is_not_an_error",
    "tests/cluster/user_systems/proxy/test_owners.py::test_socket_is_attributed_to_the_server",
    "tests/cluster/user_systems/proxy/test_server_proxy.py::test_reject_resets_open_and_new_connections_until_it_heals",
    "tests/cluster/user_systems/proxy/test_server_proxy.py::test_reset_by_the_target_reaches_the_caller",
    "tests/cluster/user_systems/sim/runtimes/test_process.py::test_exit_is_reported_with_its_reason_and_last_output",
    "tests/cluster/user_systems/sim/runtimes/test_process.py::test_hung_thread_is_reported_with_its_stack",
    "tests/scenarios/incidents/convergence/test_gossip_storm_datagrams.py",
    "tests/scenarios/drill/launch/test_attach.py",
    "tests/scenarios/kit/test_proxy.py::test_reset_reaches_the_server_when_the_client_has_already_reset",
    "tests/tui/cli/drill/test_drill_join.py",
    "tests/tui/cli/test_input_lines.py",
    "tests/tui/shell/input/test_copying.py::test_default_clipboard_is_pbcopy_only_on_macos",
)


@pytest.mark.exhaustive
@pytest.mark.processes
@pytest.mark.usefixtures("emulated")
def test_unit_tests_pass_under_the_emulation(tmp_path):
    report = tmp_path / "report.xml"
    options = ["-q", "-p", "no:cacheprovider", f"--basetemp={tmp_path / 'inner'}", f"--junitxml={report}"]
    done = subprocess.run(
        [sys.executable, "-P", "-m", "pytest", *options, *TESTS], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    # Some of these tests are skipped unless they see macOS.
    assert ET.parse(report).find("testsuite").get("skipped") == "0", done.stdout
