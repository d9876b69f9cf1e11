"""`Redactor`: masks secrets in the events, history and results of a run, after the checks have read the real data.

Invariants:
- faultline's identifiers and numbers stay intact, even if a secret equals one. So do the words of a fault or a script
  line. A name that a node has chosen, such as a message's type or a field of its state, is masked.
- Different values stay different, so a masked history has the same verdict.
"""

import re
from collections import defaultdict
from collections.abc import Sequence
from functools import partial
from typing import Any, cast

import msgspec
from msgspec.structs import asdict, replace

from cluster.commands.script import ScriptLine
from cluster.server_file.log_secrets import LogMasker, mask_output
from cluster.server_file.passwords import MASK, list_anchors, mask_passwords, mask_sentence, omit_ordinary
from cluster.server_file.secret_references import hide_secrets
from cluster.telemetry.event_types.check_output import Excerpt
from cluster.telemetry.event_types.messages import MessagesLogged
from cluster.telemetry.event_types.reported_state import SHOWN_VALUE_CHARS_MAX, StateReported
from cluster.telemetry.event_types.requests import RequestsLogged
from cluster.telemetry.event_types.servers import ServerInfo
from cluster.telemetry.event_types.traffic import STDERR_CHARS_MAX, StderrLine, StderrLogged, TrafficCounted
from cluster.telemetry.events import FaultBegan
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.reducers.log_lines import LINE_CHARS_MAX

# The fields that can quote a server. Others hold identifiers.
_TEXT_FIELDS = {
    *("answer", "command", "description", "detail", "log_tail", "message", "reason", "stopped_by", "text"),
    *("entries", "evidence", "examples", "key", "unknown", "vacuous_reason", "value", "values", "witness"),
    *("condition", "crash_details", "event", "point", "notes", "state_gaps", "state_notes", "warnings"),
    *("emptied", "incomplete_invariants", "invariant_mistakes", "key_notes", "unusable_code"),
    *("action_failures", "hint", "idle_faults"),
}
# The fields that can quote a program's output. No run takes its input from them, so a wrong guess changes no result.
_OUTPUT_FIELDS = {
    *("action_failures", "answer", "crash_details", "description", "detail", "evidence", "hint"),
    *("message", "notes", "reason", "stopped_by", "text", "vacuous_reason", "warnings", "witness"),
}
# The fields that can quote a command or a server, but whose ordinary words have a meaning, or which readers compare.
_COMPARED_FIELDS = {
    *("change", "doubt", "expected", "freeze_condition", "longer_word", "no_effect", "operation", "pattern"),
    *("progress", "role", "rules", "shard", "type"),
}
_REQUEST_FIELDS = {"command", "error", "item", "label", "operation", "pattern", "result", "shape", "subject", "text"}
_IDENTIFIER_STATES = ("role", "term", "commit", "voted_for", "voters", "suspects")
_JSON_STRING = re.compile(r'"((?>[^"\\]|\\.)*+)("?)')  # a truncated value has no closing quote


class Redactor:
    """Use one instance for a whole run, because it numbers the values that would have the same mask.

    If the run `is_application`, its programs handle secrets that nobody has declared, so likely ones are masked too.
    `request_secrets` are those of the `secrets` that the decoders have left in the requests.
    """

    def __init__(
        self,
        secrets: Sequence[str],
        *,
        is_application: bool = False,
        keeps_values: bool = True,
        request_secrets: Sequence[str] = (),
    ) -> None:
        self._is_application = is_application
        self._create_masker = partial(LogMasker, keeps_values=keeps_values)
        self._logs = defaultdict[str, LogMasker](self._create_masker)  # by node
        self._secrets = secrets
        self._request_secrets = request_secrets
        self._distinctive = omit_ordinary(secrets)
        lowered = [each.lower() for each in self._distinctive if each.lower() != each]  # as in a node's role
        self._spellings = (*secrets, *lowered)
        self._anchors = {*list_anchors(self._spellings), MASK.encode()}  # a real `***` must be told from a mask
        self._numbers = defaultdict[str, dict[str, int]](dict)  # by masked and real value

    def redact[T](self, item: T) -> T:
        """Return a masked copy of a struct, or of a sequence of structs."""
        return cast(T, self._visit(item, "")) if self._secrets or self._is_application else item

    def redact_error(self, message: str) -> str:
        return self._mask_undeclared(mask_sentence(message, self._secrets))

    def _visit(self, value: Any, field: str) -> Any:
        match value:
            case str():
                if self._request_secrets and field in _REQUEST_FIELDS:
                    value = mask_passwords(value, self._request_secrets)
                if field in _COMPARED_FIELDS:
                    return hide_secrets(value, self._secrets)
                text = mask_sentence(value, self._spellings) if field in _TEXT_FIELDS else value
                return self._mask_undeclared(text) if field in _OUTPUT_FIELDS else text
            case int() | float() | None:  # most values, which need not try every case
                return value
            case msgspec.Struct():
                return self._visit_struct(value)
            case tuple() if field == "operations":  # a setup has thousands, and they are only numbers
                return value
            case tuple() if field == "log_tail" and self._is_application:
                log = self._create_masker()
                return tuple(log.mask(mask_sentence(line, self._secrets)) for line in value)
            case dict() if field == "read_values":
                return {text and self._number(text, self._visit(text, "value")): count for text, count in value.items()}
            case dict() if field == "misses":  # a script's lines are found by these keys
                return {hide_secrets(key, self._secrets): self._visit(text, "reason") for key, text in value.items()}
            case dict():
                return {key: self._visit(item, field) for key, item in value.items()}
        return type(value)(self._visit(item, field) for item in value) if type(value) in (tuple, list) else value

    def _visit_struct(self, value: msgspec.Struct) -> msgspec.Struct:
        match value:
            case HistoryLine() | StateReported() | TrafficCounted() if not self._may_have_secret(value):
                return value
            case StderrLogged() if not self._is_application and not self._may_have_secret(value):
                return value
            case MessagesLogged():  # `MessageLog` has masked them, and a server's packets are logged without their data
                return value
            case ScriptLine():
                return replace(value, command=self._hide_in_command(value.command))
            case FaultBegan():
                text = hide_secrets(value.text, self._secrets)
                requested_text = hide_secrets(value.requested_text, self._secrets)
                return replace(value, text=text, requested_text=requested_text)
            case RequestsLogged() if not self._request_secrets:  # the decoders have masked them
                return value
            case StderrLine():
                return self._mask_log_line(value)
            case Excerpt():  # `build_excerpt` has masked it
                return value
            case ServerInfo():
                # Its command arrives without the secrets.
                return replace(value, command=self._mask_undeclared(value.command)[:LINE_CHARS_MAX])
            case HistoryLine():
                return self._mask_history(value)
            case StateReported():
                return self._mask_state(value)
        return replace(value, **{name: self._visit(item, name) for name, item in asdict(value).items()})

    def _may_have_secret(self, value: msgspec.Struct) -> bool:
        """Rule out most items at once. Encoding one is many times faster than visiting its fields."""
        if not self._secrets:
            return False
        data = msgspec.msgpack.encode(value)
        return any(anchor in data for anchor in self._anchors)

    def _hide_in_command(self, value: Any) -> Any:
        if isinstance(value, str):
            return hide_secrets(value, self._secrets)
        if isinstance(value, msgspec.Struct):  # the command, or the one that it repeats
            return replace(value, **{name: self._hide_in_command(item) for name, item in asdict(value).items()})
        return value

    def _mask_undeclared(self, text: str) -> str:
        return mask_output(text) if self._is_application else text

    def _mask_log_line(self, line: StderrLine) -> StderrLine:
        if not self._is_application:  # the secrets were masked when the line was read
            return line
        text = self._logs[line.node].mask(line.text)
        # A mask can be longer than its secret, and readers reject an oversized event.
        return replace(line, text=text[: max(len(line.text), STDERR_CHARS_MAX)])

    def _mask_state(self, event: StateReported) -> StateReported:
        fields = {}
        for name, text in event.fields.items():
            if name in _IDENTIFIER_STATES:
                masked = self._mask_strings(text, omit_ordinary(self._spellings))
            else:
                masked = self._mask_value(text)
            fields[hide_secrets(name, self._secrets)] = masked[:SHOWN_VALUE_CHARS_MAX]
        return replace(event, fields=fields, log=self._visit(event.log, ""))

    def _mask_history(self, line: HistoryLine) -> HistoryLine:
        if line.is_json:  # its ordinary words and numbers have a meaning, such as "append"
            values = tuple(text and self._mask_strings(text, self._distinctive) for text in line.value)
        else:
            values = tuple(text and self._mask_value(text) for text in line.value)
        error = mask_sentence(line.error, self._secrets)
        return replace(line, key=self._number(line.key, self._visit(line.key, "key")), value=values, error=error)

    def _mask_value(self, json_text: str) -> str:
        is_secret_number = json_text.isdigit() and json_text in self._distinctive
        return self._mask_strings(f'"{json_text}"' if is_secret_number else json_text, self._secrets)

    def _mask_strings(self, json_text: str, secrets: Sequence[str]) -> str:
        return _JSON_STRING.sub(
            lambda found: f'"{self._number(found[1], mask_passwords(found[1], secrets))}{found[2]}', json_text
        )

    def _number(self, text: str, masked: str) -> str:
        if MASK not in masked:
            return text
        numbers = self._numbers[masked]
        number = numbers.setdefault(text, len(numbers) + 1)
        return masked if number == 1 else f"{masked} #{number}"
