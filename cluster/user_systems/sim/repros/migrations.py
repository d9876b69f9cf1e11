"""Converts an older repro of a user's program or servers to the current version.

| Version | Added |
|---|---|
| 7 | The first such repro |
| 8 | More kinds of input, runs with an unknown verdict, and the causes of a failure |
| 9 | The hashes of a program's imported files, ordered links, and the state that nodes report |
| 10 | Servers and their dependencies |
| 11 | The crash points and waits of servers |
| 12 | `signatures`, `CrashPoint.tears`, and the facts of a story as fields |
| 13 | Patterns that end in `returns data`, and the results of an application's requests and checks |
| 14 | The options of a cell of `app`, `Dependencies.checksums`, and two more aimed faults |
| 15 | Masked arguments and scripts, `ProgramSetup.masked_in_shapes`, `heals_by_listed_id`, and a failure's `rate` |

`ProgramSetup` has a switch only where an older repro would otherwise not repeat its stored run.
"""

import shlex
from typing import Final

from cluster.server_file.tokens import mask_arguments
from cluster.sim.repros.repro_format import FORMAT, VERSION, Document, add_defaults

# Each is off in a repro that lacks it.
_SWITCHES: Final = (
    "simulates_disk",  # since version 8
    "simulates_directories",  # 9
    "numbers_repetitions",  # 11
    "resolves_names",  # 13
    "follows_requests",  # 13
    "heals_by_listed_id",  # 15
)
# The server files and their programs in 0.7.0, whose repros do not record what was shipped.
_FIRST_SHIPPED: Final = (
    "bee70035175d713b2a8863c9abcb0e1f",  # consul.toml
    "81de1985c8c078fa03a67c38d454a0d8",  # etcd-drill.toml
    "5f062bc110fb5858cafe6b68fedc4713",  # etcd.toml
    "e78f8f9a63df8fc5c07be1dd4dc78fd9",  # patroni-drill.toml
    "f9ad45215fe4564e6dd5f4d48c5736f2",  # patroni.toml
    "fd9dc9f3ac1f76c986c769d974026af9",  # postgres-drill.toml
    "3a1e99e863b460973f343ab2949332e8",  # postgres.toml
    "bb86bfc124d6dcbac8886a84925a1d3b",  # postgres_adapter.py
    "70a89cf585e926c67c55a35ed85fcaa3",  # redis-cluster.toml
    "b8337153a098f7cd03053ef5b36baa84",  # redis-drill.toml
    "8cf5542ec8d92d15a69ed56288e29449",  # redis.toml
    "6889466a88c549c3e39851261d4dc520",  # serf.toml
    "7391a0268fb37a6a97800730f532a886",  # socket-raft.toml
    "7bf939bde5bd73f36f4e423fb357d0a1",  # socket_raft.py
    "764fbe8fdb0abc1763da8b3815d240b0",  # socket_raft_adapter.py
)


def migrate(document: Document, version: int) -> Document:
    if version == VERSION:
        return document
    setup = add_defaults(document["setup"], **dict.fromkeys(_SWITCHES, False))
    setup = add_defaults(setup, extends_final_checks=setup.get("checks_writes", False))  # since version 12
    plan = add_defaults(document.get("plan") or {}, numbers_repetitions=False, heals_by_listed_id=False)
    migrated = document | {"format": FORMAT, "setup": setup, "plan": plan}
    if isinstance(diagnosis := document.get("diagnosis"), dict) and isinstance(diagnosis.get("causes"), list):
        migrated["diagnosis"] = diagnosis | {"causes": list(map(_add_cause_facts, diagnosis["causes"]))}
    if document.get("dependencies") is None:
        return migrated | {"program": _mask_command(document["program"])}
    return migrated | {"setup": _name_shape_masks(setup), "dependencies": _add_first_shipped(document["dependencies"])}


def _add_cause_facts(cause: object) -> object:
    """Up to version 11, a cause was only a text, such as "m7 (vote n0 → n1) was lost; delivered, it passes"."""
    if not isinstance(cause, dict) or cause.get("condition") or not isinstance(cause.get("text"), str):
        return cause
    event, _, rerun = cause["text"].rpartition("; ")
    undone = rerun.rpartition(", ")[0]
    match cause.get("kind"):
        case "fault":
            return cause | {"event": event, "condition": "without this"}
        case "thread-switch":
            return cause | {"event": event, "condition": undone}
        case "unsynced-write":
            event = event[event.find("'") + 1 : event.rfind("'")]
    return cause | {"event": event, "condition": f"if {undone}"}


def _mask_command(program: Document) -> Document:
    """Up to version 14, the nodes' arguments were stored with their tokens."""
    command = program.get("command")
    if not isinstance(command, str):
        return program
    try:
        words = shlex.split(command)
    except ValueError:  # it was edited
        return program
    return program | {"command": shlex.join(mask_arguments(words))}


def _name_shape_masks(setup: Document) -> Document:
    """Up to version 14, shapes lacked every `{env.NAME}` value. Before `masks_tokens`, they had the file's tokens."""
    masked = "secrets-and-variables" if setup.get("masks_tokens") else "passwords-and-variables"
    return add_defaults(setup, masked_in_shapes=masked)


def _add_first_shipped(dependencies: Document) -> Document:
    """A user can have kept a copy of such a file through later releases."""
    shipped = dependencies.get("shipped", [])
    if not isinstance(shipped, list):
        return dependencies
    return dependencies | {"shipped": [*shipped, *_FIRST_SHIPPED]}
