"""The prompt that the `s` key opens, in which the user changes the gossip and failure detector settings.

The left and right arrow keys step through a setting's values, and each step sends a `tune` command. The prompt shows
the value that the cluster reports, never the one that was requested.
"""

from collections.abc import Callable

from cluster.commands.tunable_parameters import TUNABLE_PARAMETERS, TunableParameter
from cluster.commands.tuning import Tuning
from tui.shell import reducer as r
from tui.shell.store import Store
from tui.state import Prompt, hints

TUNE_COMMAND = "tune"
KEYS_HINT = "← → change · ↑ ↓ other setting · e enter a value · u undo · esc close"
_FIELD_NAMES = tuple(TUNABLE_PARAMETERS)


def selectable_values(field: TunableParameter, tuning: Tuning) -> list[str]:
    """Return the typical values and the current value of the setting `field`. Numeric values are in ascending order."""
    current = tuning.format_value(field.name)
    if current in field.examples:
        return list(field.examples)
    return sorted((*field.examples, current), key=field.parse)


def build_prompt(field_name: str, tuning: Tuning) -> Prompt:
    """Return the prompt for one setting. `Prompt.value` holds `field_name`, not the setting's value."""
    field = TUNABLE_PARAMETERS[field_name]
    current = tuning.format_value(field_name)
    values = "".join(f"[{value}]" if value == current else f" {value} " for value in selectable_values(field, tuning))
    return Prompt(TUNE_COMMAND, f"tune {field_name}:  {values}", field_name, hints(field.help, KEYS_HINT))


class TuningPrompt:
    """Handles the prompt's keys. `edit_command` puts a command on the command line instead of sending it."""

    def __init__(self, store: Store, send_command: Callable[[str], None], edit_command: Callable[[str], None]) -> None:
        self._store = store
        self._send = send_command
        self._edit = edit_command
        self._field_name = "threshold"  # the prompt reopens on the field that it showed last

    def open(self, tuning: Tuning) -> None:
        self._store.dispatch(r.PromptOpened(build_prompt(self._field_name, tuning)))

    def handle_key(self, prompt: Prompt, key: str, character: str) -> None:
        tuning = self._store.view.tuning
        if tuning is None or key in ("enter", "s"):
            self._store.dispatch(r.PromptClosed())
        elif key in ("up", "down", "tab", "shift+tab"):
            index = _FIELD_NAMES.index(prompt.value) + (1 if key in ("down", "tab") else -1)
            self._field_name = _FIELD_NAMES[index % len(_FIELD_NAMES)]
            self.open(tuning)
        elif key in ("left", "right"):
            values = selectable_values(TUNABLE_PARAMETERS[prompt.value], tuning)
            index = values.index(tuning.format_value(prompt.value)) + (1 if key == "right" else -1)
            if 0 <= index < len(values):
                self._send(f"tune {prompt.value} {values[index]}")
        elif key == "e":
            self._edit(f"tune {prompt.value} ")
        elif key == "u":
            self._send("undo")
