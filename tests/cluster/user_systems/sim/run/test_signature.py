"""The kinds of fault by which `--known` recognizes a failure."""

import pytest

from cluster.commands.script import parse_script_lines
from cluster.user_systems.sim.run.signature import Signature, list_needs

CRASH = "at 2 crash n1 for 1s"


def sign_script(*lines):
    return Signature(("acked", ""), list_needs(parse_script_lines("\n".join(lines))))


@pytest.mark.parametrize(
    "delay", ["latency n1 50ms", "reorder n1 20%", "disk n1 slow 50ms", "every 1s latency n1 50ms for 100ms"]
)
def test_known_failure_with_a_delay_covers_the_same_failure_without_it(delay):
    known = sign_script(f"at 1 {delay}", CRASH)
    assert known.needs == ("crash",)
    assert known.covers(sign_script(CRASH))


@pytest.mark.parametrize(
    ("fault", "need"), [("loss n1 20%", "loss"), ("pause n1 for 1s", "pause"), ("disk n1 fail", "disk")]
)
def test_known_failure_does_not_cover_one_that_lacks_its_fault(fault, need):
    known = sign_script(f"at 1 {fault}", CRASH)
    assert known.needs == ("crash", need)
    assert not known.covers(sign_script(CRASH))
