"""The menus behind the lab keys that offer several faults, such as the ways to degrade a link."""

from cluster.commands.dialect import LabKind
from cluster.commands.verb import Choice
from cluster.commands.verbs import FAULT_DISPLAYS, faults_of

MENUS = tuple(dict.fromkeys(choice.menu for fault in FAULT_DISPLAYS.values() for choice in fault.choices))


def menu_choices(menu: str, lab: LabKind) -> dict[str, Choice]:
    """Return the entries of a menu that this kind of lab supports, by key."""
    return {choice.key: choice for fault in faults_of(lab) for choice in fault.choices if choice.menu == menu}
