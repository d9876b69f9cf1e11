"""Resolves the tables of a server file into groups, and parses the keys that all kinds of program share.

A table can inherit keys from another one with `extends`, or from a `preset`.
"""

import re
from collections.abc import Collection, Iterable, Mapping
from graphlib import CycleError, TopologicalSorter
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from cluster.server_file.errors import ServerFileError, quote
from cluster.server_file.placeholders import ExpansionBudget
from cluster.server_file.presets import PRESETS
from cluster.server_file.tables import FileTable, ServerTable, Word
from cluster.server_file.values import parse_choice, suggest
from cluster.text.input_limits import SERVERS_MAX

_MERGED_TABLES: Final = ("env", "file", "each", "action")  # `extends` merges these subtables instead of replacing them
_NAME: Final = re.compile(r"[a-z][a-z0-9_-]{0,23}")


class Group(NamedTuple):
    """A `[server.NAME]` table with the keys that it inherits, a setup step or a check. `path` is that of its file."""

    path: str
    name: str
    table: ServerTable
    kind: str = "server"  # or "setup" or "check"

    def error(self, key: str, reason: str) -> ServerFileError:
        """Build the error for a key of this table, or for the table itself if `key` is ""."""
        return ServerFileError(self.path, ".".join(filter(None, (self.kind, self.name, key))), reason)

    def expand(self, key: str, template: str, constants: Mapping[str, str]) -> str:
        return ExpansionBudget(self.path).expand(f"{self.kind}.{self.name}.{key}", template, constants)

    def to_strings(self, key: str, words: Iterable[Word]) -> tuple[str, ...]:
        strings = tuple(map(str, words))
        if any("\0" in string for string in strings):
            raise self.error(key, "the value contains a NUL character")
        return strings


def resolve_inheritance(
    path: str, tables: Mapping[str, ServerTable], written: Mapping[str, Collection[str]], *, logs_values: bool
) -> dict[str, Group]:
    """Return the groups by name. `written` lists the keys that the file sets in each table."""
    if len(tables) > SERVERS_MAX:
        raise ServerFileError(path, "server", f"the file exceeds the limit of {SERVERS_MAX} servers")
    groups = {name: Group(path, name, table) for name, table in tables.items()}
    for group in groups.values():
        check_name(group, "", group.name)
    bases = {name: [] if table.extends is None else [table.extends] for name, table in tables.items()}
    for name in sort_by_references(groups, "extends", bases):
        if "preset" in written[name]:
            preset = parse_choice(tables[name].preset, PRESETS, path, f"server.{name}.preset")
            if bases[name] or tables[name].address:
                raise groups[name].error("preset", "does not apply with `extends` or `address`; remove one of them")
            defaults = PRESETS[preset].build_table(logs_values=logs_values)
            table = _inherit(defaults, replace(tables[name], preset=preset), written[name])
            groups[name] = Group(path, name, table)
        for base in bases[name]:
            groups[name] = Group(path, name, _inherit(groups[base].table, tables[name], written[name]))
    return groups


def _inherit(base: ServerTable, table: ServerTable, written: Collection[str]) -> ServerTable:
    values = {key: getattr(table, key) for key in written}
    for key in _MERGED_TABLES:
        values[key] = getattr(base, key) | getattr(table, key)
    values["extra_args"] = table.extra_args if "command" in written else base.extra_args + table.extra_args
    return replace(base, **values)


def add_setup_steps(path: str, groups: dict[str, Group], root: FileTable) -> None:
    """Add a group for each `[setup.NAME]` table to `groups`."""
    if len(root.setup) > SERVERS_MAX:
        raise ServerFileError(path, "setup", f"the file exceeds the limit of {SERVERS_MAX} setup steps")
    for name, table in root.setup.items():
        step = Group(path, name, ServerTable(**msgspec.structs.asdict(table)), "setup")
        check_name(step, "", name)
        if name in groups:
            raise step.error("", "a server has the same name; rename one of them")
        groups[name] = step


def sort_by_references(groups: Mapping[str, Group], key: str, references: Mapping[str, Collection[str]]) -> list[str]:
    """Return the group names, each after the groups that it refers to. Reject unknown names and cycles.

    `references` maps each group to the groups that it names under `key`, which is "extends" or "depends_on".
    """
    for name, targets in references.items():
        for target in targets:
            if target not in groups:
                raise groups[name].error(key, f"unknown server {quote(target)}{suggest(target, groups)}")
    try:
        return list(TopologicalSorter(references).static_order())
    except CycleError as error:
        cycle = error.args[1][::-1]
        raise groups[cycle[0]].error(key, f"cycle: {' -> '.join(cycle)}") from None


def check_name(group: Group, key: str, name: str) -> None:
    if not _NAME.fullmatch(name):
        raise group.error(
            key, f"invalid name {quote(name)}; use up to 24 lower-case letters, digits, _ and -, starting with a letter"
        )


def parse_command(group: Group, key: str, words: Iterable[Word]) -> tuple[str, ...]:
    command = group.to_strings(key, words)
    if not command or not command[0]:
        raise group.error(key, f'a program is required, as in {key} = ["etcd", "--name={{name}}"]')
    return command


def parse_environment(group: Group) -> dict[str, str]:
    env = group.table.env
    for name in env:
        if not name or "=" in name or "\0" in name:
            raise group.error("env", f"invalid variable name {quote(name)}")
    return {name: group.to_strings(f"env.{name}", [value])[0] for name, value in env.items()}
