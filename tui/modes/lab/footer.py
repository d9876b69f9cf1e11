"""Selects the keys that the footer lists on each lab screen. The `keys` module declares them."""

from tui.modes.lab.state import LabState
from tui.shell.keys import FOOTER_TAIL_PRIORITIES
from tui.shell.mode import Footer
from tui.state import HOME_SCREEN, UiState

BACK_PRIORITY = 1  # a user who has left the home screen must see the way back, even at 80 columns
_MENU_PRIORITY_AWAY = 4  # away from the home screen, the keys of that screen matter more
# The footer's groups of keys. Each maps action names to priorities; a narrow footer keeps the lowest numbers.
_FOOTER_GROUPS: tuple[dict[str, int], ...] = (
    {
        "mark-zone": 6,
        "create-partition": 1,
        "isolate": 5,
        "pause": 2,
        "crash": 2,
        "degrade": 5,
        "clock": 8,
        "disk": 8,
        "restart": 4,
        "transfer": 9,
        "rumour": 2,
    },
    {"undo": 3, "heal": 6, "heal-all": 2, "freeze": 4, "tune": 9},
    {"play": 1, "chapter-on": 2, "line-back": 2, "second-back": 4, "slower": 5},
    {
        "why-suspected": 1,
        "reenact": 1,
        "instant-replay": 3,
        "moving-picture": 6,
        "mark": 6,
        "inspect": 7,
        "detector": 7,
        "command": 4,
        "filter": 9,
        "back": BACK_PRIORITY,
        **FOOTER_TAIL_PRIORITIES,
        "menu": 2,  # a new user starts here
    },
)
# The keys that matter more on the Gossip screen.
_GOSSIP_PRIORITIES = {"rumour": 1, "heal-all": 1, "detector": 2, "tune": 3, "reenact": 3}
# The keys that cut off a zone, and that move the leader there.
_ZONE_PRIORITIES = {
    "mark-zone": 1,
    "isolate": 1,
    "transfer": 1,
    "create-partition": 4,
    "pause": 4,
    "crash": 3,
    "rumour": 5,
}
_FAULTS_PRIORITIES = {"heal": 1, "heal-all": 1, "create-partition": 3, "rumour": 6, "menu": 4, "inspect": 3}
_DETECTOR_FOOTER_GROUPS = (
    {"pause": 1, "crash": 2, "isolate": 6, "degrade": 2, "restart": 7},
    {"tune": 1, "undo": 3, "heal-all": 2, "freeze": 4},
    {"play": 1, "chapter-on": 2, "second-back": 3, "slower": 5},
    {"next-observer": 6, "chart-span": 5, "why-suspected": 1, "reenact": 3},
    {"command": 8, "back": BACK_PRIORITY, **FOOTER_TAIL_PRIORITIES},
)


def build_footer(ui: UiState) -> Footer:
    # A recording accepts no commands.
    hidden = ["mark", "command"] if ui.mode == "REPLAY" else []
    if not ui.mode_state(LabState).has_had_fault:
        hidden.append("reenact")
    groups = _DETECTOR_FOOTER_GROUPS if ui.screen == "detector" else _FOOTER_GROUPS
    if ui.screen == "gossip":
        groups = tuple({name: _GOSSIP_PRIORITIES.get(name, rank) for name, rank in group.items()} for group in groups)
    elif ui.screen == "live" and ui.mode_state(LabState).has_zones:
        groups = tuple({name: _ZONE_PRIORITIES.get(name, rank) for name, rank in group.items()} for group in groups)
    footer = Footer(
        groups,
        hidden,
        {"detector": ("Phi chart",), "heal-all": ("Heal all", "Heal")},
        always_separated=True,
        disabled=ui.mode_state(LabState).unusable_actions,
    )
    return adapt_escape_key(adapt_to_faults_screen(footer, ui), ui)


def adapt_escape_key(footer: Footer, ui: UiState) -> Footer:
    """List `esc` with what it does now, and not on a home screen on which it does nothing."""
    is_open = ui.zoom or ui.filter
    if ui.mode_state(LabState).marked_nodes and not is_open:
        return footer._replace(labels={**footer.labels, "back": ("Unmark",)})
    if is_open or ui.screen != HOME_SCREEN or ui.pane != 1 or not ui.follow:
        ranks = {"menu": _MENU_PRIORITY_AWAY}
        groups = [{name: max(rank, ranks.get(name, 0)) for name, rank in group.items()} for group in footer.groups]
        return footer._replace(groups=groups)
    groups = [{name: rank for name, rank in group.items() if name != "back"} for group in footer.groups]
    return footer._replace(groups=groups)


def adapt_to_faults_screen(footer: Footer, ui: UiState) -> Footer:
    """On the Faults screen, always list `h`, and do not shorten the label of `H` to the same word."""
    if ui.screen != "faults":
        return footer
    groups = [{name: _FAULTS_PRIORITIES.get(name, rank) for name, rank in group.items()} for group in footer.groups]
    return footer._replace(groups=groups, labels={**footer.labels, "heal-all": ("Heal all",)})
