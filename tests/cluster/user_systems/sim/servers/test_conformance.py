"""Runs each case of the C programs in programs/ on the real kernel, and then on the simulated network."""

import subprocess
from pathlib import Path

import pytest

from tests.cluster.user_systems.sim.runtimes.native.test_conformance import C_FLAGS
from tests.cluster.user_systems.sim.servers.rig import run_alone
from tests.programs import needs

pytestmark = [pytest.mark.exhaustive, needs("native")]

NO_IPV6 = 77


@pytest.mark.parametrize("family", ["tcp", "udp", "readiness", "host"])
def test_cases_pass_on_the_kernel_and_in_simulation(tmp_path, family):
    program = str(tmp_path / family)
    subprocess.run(["cc", *C_FLAGS, Path(__file__).parent / f"programs/{family}.c", "-o", program], check=True)
    cases = subprocess.check_output([program], text=True).split()
    assert cases
    failures = {}
    for case in cases:
        folder = tmp_path / f"case-{case}"
        folder.mkdir()
        assert subprocess.run([program, case], cwd=folder, timeout=60, check=False).returncode in (0, NO_IPV6), case
        # Without the direct loopback, data takes the same path as between two servers.
        for is_direct in (0, 1):
            result = run_alone(folder / str(is_direct), [program, case], seed=is_direct, has_direct_loopback=is_direct)
            if result != (0, []):
                failures[case, is_direct] = result
    assert failures == {}
