"""TODO."""

from __future__ import annotations

from scenarios.drill.lab.faults import NODES
from scenarios.spec.model import SettingSpec

# The trainee runs a one-off operation by changing a setting: for example, `replace=n2` replaces the node n2. Such a
# setting stores nothing, and always shows `IDLE_VALUE`.
IDLE_VALUE = "no"


def build_operation_settings() -> tuple[SettingSpec, ...]:
    """Return the settings that represent the trainee's one-off operations."""
    return (
        _build_setting(
            "repair", ("yes",), "send a crew to repair the fault you diagnosed; no effect if the diagnosis is wrong"
        ),
        _build_setting("transfer", NODES, "transfer leadership to this node"),
        _build_setting("replace", NODES, "replace this voter with a new node"),
    )


def _build_setting(name: str, values: tuple[str, ...], help: str) -> SettingSpec:
    return SettingSpec(name, (IDLE_VALUE, *values), IDLE_VALUE, IDLE_VALUE, help, is_live=True)
