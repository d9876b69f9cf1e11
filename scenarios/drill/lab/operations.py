"""The one-off operations that the trainee can run in the lab drill: repair, leadership transfer and node replacement.

The trainee's console can only change settings and restart processes, so each operation is offered as a setting. For
example, the change `replace=n2` replaces the node n2.
"""

from scenarios.drill.lab.faults import NODES
from scenarios.spec.model import SettingSpec

IDLE_VALUE = "no"  # the value that an operation's setting always shows, because it stores nothing
REPAIR = "repair=yes"
REPAIR_DURATION_S = 10.0  # how long a repair takes, whether or not the diagnosis is right


def build_operation_settings(*, has_regions: bool = False) -> tuple[SettingSpec, ...]:
    """Return one setting for each operation. A new node cannot help a region, so there it is not offered."""
    settings = (
        _build_setting(
            "repair", ("yes",), "send a crew to repair the fault you diagnosed; no effect if the diagnosis is wrong"
        ),
        _build_setting("transfer", NODES, "transfer leadership to this node"),
    )
    if has_regions:
        return settings
    return (*settings, _build_setting("replace", NODES, "replace this voter with a new node"))


def _build_setting(name: str, values: tuple[str, ...], help: str) -> SettingSpec:
    return SettingSpec(name, (IDLE_VALUE, *values), IDLE_VALUE, IDLE_VALUE, help, is_live=True)
