"""Builds and searches the entries of the help screen.

An entry describes either an action or a typed command (a `Verb`) that has no key.
"""

from typing import NamedTuple

from cluster.commands.verb import Verb
from cluster.commands.verbs import BY_STORED_NAME
from tui.shell.action import NO_DANGER, Action
from tui.shell.mode_set import ModeSet
from tui.state import UiState

MAIN_TOPIC = "Main keys"
COMMANDS_TOPIC = "Commands"
# The warning that is appended to the help text of a destructive action, by danger level (see `Verb.danger`).
# The level "residue" means that undoing the action cannot restore the in-memory state.
_WARNING_BY_DANGER = {"residue": " In-memory state is lost.", "data": " This can lose data."}


class HelpEntry(NamedTuple):
    """One entry of the help screen.

    Attributes:
        action: The name of the action. For a typed command, it is the command's name with the prefix ":".
        allowed: Whether the user may use the key or command now.
        keywords: Words that the search matches, but that are not shown.
    """

    action: str
    topic: str
    keys: str
    label: str
    text: str
    allowed: bool = True
    keywords: str = ""


def main_entries(modes: ModeSet, ui: UiState) -> list[HelpEntry]:
    """Return the entries of the first page: those of the screen's main keys that work now. They have no label."""
    mode = modes.current(ui)
    without_effect = mode.footer(ui).hidden
    usable = {entry.action: entry for entry in help_entries(modes, ui) if entry.allowed}
    entries = []
    for key in mode.help(ui).main_keys:
        if key.action not in usable or key.action in without_effect:
            continue
        keys = key.keys or usable[key.action].keys
        entries.append(HelpEntry(key.action, MAIN_TOPIC, keys, label="", text=key.text))
    return entries


def help_entries(modes: ModeSet, ui: UiState, query: str = "") -> list[HelpEntry]:
    """Return the entries that contain every word of `query`, grouped by topic, with the best match first.

    Commands without a key are listed only in search results.
    """
    additions = modes.current(ui).help(ui)
    actions = [action for action in modes.offered_actions(ui) if action.name not in additions.hidden]
    entries = [_entry_for_action(action, modes.topics[action.group], ui) for action in actions]
    words = query.lower().split()
    if not words:
        return entries
    if additions.lists_commands:
        with_key = {action.verb for action in actions}
        entries += [_entry_for_verb(verb, ui) for verb in additions.commands if verb.verb not in with_key]
    ranked = [(rank, entry) for entry in entries if (rank := _rank_match(entry, query.strip(), words)) is not None]
    matches = [entry for _, entry in sorted(ranked, key=lambda pair: pair[0])]
    topics = list(dict.fromkeys(entry.topic for entry in matches))
    return sorted(matches, key=lambda entry: topics.index(entry.topic))


def _entry_for_action(action: Action, topic: str, ui: UiState) -> HelpEntry:
    text = ui.adapt_commands(action.help) + _WARNING_BY_DANGER.get(action.danger, "")
    keywords = " ".join((action.keywords, action.name, *(BY_STORED_NAME[action.verb].spellings if action.verb else ())))
    return HelpEntry(action.name, topic, action.key_label, action.label, text, action.is_allowed(ui), keywords)


def _entry_for_verb(verb: Verb, ui: UiState) -> HelpEntry:
    keywords = " ".join((verb.usage, *verb.spellings))
    text = ui.adapt_commands(verb.help)
    is_allowed = ui.armed or verb.danger == NO_DANGER
    return HelpEntry(f":{verb.name}", COMMANDS_TOPIC, ":", verb.name, text, is_allowed, keywords)


def _rank_match(entry: HelpEntry, query: str, words: list[str]) -> int | None:
    """Rank how well `entry` matches the query (lower is better). Return None if it does not match.

    A match of the key ranks first, then a match of the label, then a match of any other text.
    """
    if query in entry.keys.split():
        return 0
    searched = ""
    fields = (
        f"{entry.label} {entry.keywords}" if entry.topic != COMMANDS_TOPIC else "",
        entry.label,
        entry.text,
        entry.keywords,
        entry.topic,
    )
    if entry.topic != COMMANDS_TOPIC and entry.label.lower() == query.lower():
        return 1
    for rank, field in enumerate(fields, 2):
        searched += f" {field.lower()}"
        if all(word in searched for word in words):
            return rank
    return None
