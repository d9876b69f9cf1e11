"""How long a correct application may take to recover."""

import pytest

from cluster.core.types import SECOND
from cluster.user_systems.application.recovery import allow_recovery_us


@pytest.mark.parametrize(
    ("ready_timeout_s", "fault_s", "allowed_s"),
    [
        pytest.param(5, 0, 60, id="a minute"),
        pytest.param(5, 35, 95, id="a minute and the fault"),
        pytest.param(30, 0, 90, id="three starts"),
        pytest.param(30, 35, 125, id="three starts and the fault"),
    ],
)
def test_length_of_the_fault_is_added_however_quickly_the_servers_start(ready_timeout_s, fault_s, allowed_s):
    assert allow_recovery_us(ready_timeout_s * SECOND, fault_s * SECOND) == allowed_s * SECOND
