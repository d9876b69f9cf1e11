"""Keeps the `{env.NAME}` values that are no secrets out of repros and pages, which are made to be shared.

A value such as `acme-prod` or `10.2.0.7` reads like a setting, so a run and its report keep it. It is masked only when
a file is written, so that it changes no aim, check or verdict. With `TENANT=acme`:

    Text                 In the run             In the repro
    A request or a log   POST /acme/charges     POST /***/charges
    An aimed fault       after "POST /acme"     after "POST /***@3fa1"

A replay turns such a reference back into the value (see `cluster.server_file.secret_references`).
"""

import re
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import msgspec
from msgspec.structs import replace

from cluster.server_file.passwords import mask_passwords
from cluster.server_file.secret_references import hide_variables, restore_secrets
from cluster.telemetry.event_types.check_output import Excerpt
from cluster.telemetry.event_types.traffic import StderrLine
from cluster.telemetry.events import FaultBegan
from cluster.telemetry.redaction import Redactor
from cluster.user_systems.sim.setup import ProgramSetup

# The other words of a script line must still parse, and a value can equal one, such as `500ms`.
_PATTERN = re.compile(r'(?<= after ")[^"]*')  # allow(prose): the syntax of a script line
# The fields that can quote a request or a program's output, besides those that `Redactor` masks in any run.
_QUOTING_FIELDS = {"condition", "event", "head", "operation", "point", "tail"}


class VariableRedactor(Redactor):
    """Masks `variables` in what a run has already reported. A run masks some texts at capture, and only its secrets."""

    def __init__(self, variables: Sequence[str]) -> None:
        super().__init__(variables, request_secrets=variables)

    def _visit(self, value: Any, field: str) -> Any:
        if not isinstance(value, str):
            return super()._visit(value, field)
        if field == "role":  # readers compare it
            return value
        if field in _QUOTING_FIELDS:
            return mask_passwords(value, self._secrets)
        return super()._visit(value, field)

    def _visit_struct(self, value: msgspec.Struct) -> msgspec.Struct:
        match value:
            case ProgramSetup():
                return hide_in_setup(value, self._secrets)
            case FaultBegan():
                text = hide_in_pattern(value.text, self._secrets)
                requested_text = hide_in_pattern(value.requested_text, self._secrets)
                return replace(value, text=text, requested_text=requested_text)
            case StderrLine():
                return replace(value, text=mask_passwords(value.text, self._secrets))
            case Excerpt():
                return replace(value, head=self._visit(value.head, "head"), tail=self._visit(value.tail, "tail"))
        return super()._visit_struct(value)

    def _mask_undeclared(self, text: str) -> str:
        return mask_passwords(text, self._secrets)  # a sentence can have a request's shape without quotes


def hide_in_pattern(line: str, variables: Sequence[str]) -> str:
    return _PATTERN.sub(lambda pattern: hide_variables(pattern[0], variables), line)


def hide_in_option(word: str, variables: Sequence[str]) -> str:
    name, equals, value = word.partition("=")
    return name + equals + hide_variables(value, variables)


def hide_in_setup(setup: ProgramSetup, variables: Sequence[str]) -> ProgramSetup:
    hide_line = partial(hide_in_pattern, variables=variables)
    hide_shape = partial(hide_variables, variables=variables)
    return _change_texts(setup, hide_line, hide_shape)


def restore_setup(setup: ProgramSetup, values: Sequence[str]) -> ProgramSetup:
    """Replace all references, also those to secrets. Raise `UsageError` if one is not to any of the `values`."""
    restore = partial(restore_secrets, secrets=values)
    return _change_texts(setup, restore, restore)


def _change_texts(
    setup: ProgramSetup, change_line: Callable[[str], str], change_shape: Callable[[str], str]
) -> ProgramSetup:
    options = setup.options
    if baseline := options.baseline:
        habits = tuple(replace(each, shape=change_shape(each.shape)) for each in baseline.habits)
        options = replace(options, baseline=replace(baseline, habits=habits))
    script = tuple(map(change_line, setup.script))
    faults = tuple(map(change_line, setup.faults))
    return replace(setup, options=options, script=script, faults=faults)
