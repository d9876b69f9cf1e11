"""Chooses the cause of a server drill from its seed, `--cause` and `--family`.

People share seeds, so a seed alone sees only the causes that a shipped system had in 0.7.0. Any other drill has a
*code*, which `--cause` accepts. `16-9f03c2` means the one of the file's first 16 causes whose name has that checksum
with the seed. It therefore repeats the cause and the menu without revealing the answer, also after the file has grown.
"""

import os
import random
import re
from collections.abc import Sequence
from typing import Final, NamedTuple
from zlib import crc32

from msgspec.structs import replace

from cluster.commands.normalization import match_name
from cluster.core.errors import UsageError
from scenarios.drill.model.choices import Choice
from scenarios.drill.servers.loading.causes_file import (
    CausesFile,
)
from scenarios.spec.causes import RANDOM_CAUSE

_CODE: Final = re.compile(r"([1-9][0-9]{0,3})-[0-9a-f]{6}")
# The numbers of causes in 0.7.0, where only some seeds drew or offered the restores. These values never change.
_SEEDED_CAUSE_COUNTS: Final = {"postgres-drill": 10, "redis-drill": 8, "etcd-drill": 8, "patroni-drill": 5}
# The numbers in 0.8.0, where they have grown since. A given seed with `--family` or `--cause` sees only those causes.
_CODED_CAUSE_COUNTS: Final = {"postgres-drill": 16}
_NEWER_FAMILIES: Final = ("releases",)  # of the generated causes, which 0.11.0 lacked; they come last in the file
_SEEDED_WRONG_COUNT: Final = 7  # a seed without a code builds its menu from a sample of this many wrong diagnoses
_RESTORE_SEEDS: Final = range(71_000, 75_000)
_RESTORES: Final = {"postgres-drill": "deleted_rows", "redis-drill": "damaged_aof", "etcd-drill": "lost_majority"}


class CauseRequest(NamedTuple):
    """What the options ask for.

    Attributes:
        file: The causes file, with only the causes that this drill sees.
        name, family: The requested cause and family; "" for any.
        has_code: Whether the seed alone is not enough to repeat the drill.
    """

    file: CausesFile
    name: str
    family: str
    has_code: bool


def parse_request(
    file: CausesFile,
    path: str,
    seed: int,
    cause: str,
    family: str,
    *,
    shipped_slug: str,
    is_new_seed: bool,
    is_generated: bool,
) -> CauseRequest:
    """Match `--cause` and `--family` against the causes file at `path`. Raise `UsageError` if they do not fit it.

    `shipped_slug` is empty for a user's own files, where a seed sees every cause, unless the file `is_generated`.
    """
    family = _match_family(family, file)
    name = _match_cause(cause, file, seed, path)
    if name and name not in file.list_family(family):
        raise UsageError(f"--cause {cause} is not in the family {family}; omit one of the options")

    seeded = list(file.cause)[: _SEEDED_CAUSE_COUNTS.get(shipped_slug)]
    coded = list(file.cause)[: _CODED_CAUSE_COUNTS.get(shipped_slug)]
    if is_generated:
        seeded = coded = [name for name, each in file.cause.items() if each.family not in _NEWER_FAMILIES]
    has_code = True
    if code := _CODE.fullmatch(cause):
        count = int(code[1])
    elif is_new_seed or name not in ("", *coded) or (is_generated and family in _NEWER_FAMILIES):
        count = len(file.cause)
    elif family or name not in ("", *seeded):
        count = len(coded)
    else:
        count = len(seeded)
        has_code = False
    visible = dict(list(file.cause.items())[:count])
    return CauseRequest(replace(file, cause=visible), name, family, has_code)


def is_offered_by_seed(slug: str, name: str, seed: int) -> bool:
    """Return whether a seed without a code may draw this cause of a shipped system, or have it in its menu."""
    return seed in _RESTORE_SEEDS or name != _RESTORES.get(slug)


def sample_seeded_diagnoses(slug: str, wrong: list[Choice], seed: int) -> list[Choice]:
    """Return the wrong diagnoses from which a seed without a code builds its menu."""
    if slug not in _SEEDED_CAUSE_COUNTS or len(wrong) <= _SEEDED_WRONG_COUNT:
        return wrong
    offered = [choice for choice in wrong if is_offered_by_seed(slug, choice.id, seed)]
    return random.Random(f"{seed}/diagnoses").sample(offered, _SEEDED_WRONG_COUNT)


def _match_family(requested: str, file: CausesFile) -> str:
    family = match_name(requested, file.families) if requested else ""
    if family is None:
        advice = f"choose from {', '.join(file.families)}" if file.families else "this drill has none, so omit it"
        raise UsageError(f"--family: unknown family {requested[:40]!r}; {advice}")
    return family


def _match_cause(requested: str, file: CausesFile, seed: int, path: str) -> str:
    """Return the name of the requested cause, or "" for any. An error suggests no name, since each is an answer."""
    if requested.lower() in ("", RANDOM_CAUSE):
        return ""
    if code := _CODE.fullmatch(requested):
        count = int(code[1])
        codes = {encode_cause(name, count, seed): name for name in list(file.cause)[:count]}
        if requested not in codes or count > len(file.cause):
            raise UsageError(f"--cause: the code {requested} needs the --seed and the causes file of its own drill")
        return codes[requested]
    if (name := match_name(requested, file.cause)) is None:
        advice = f", or run a drill with --family {' or '.join(file.families)}" if file.families else ""
        place = path if os.path.exists(path) else "the file that --save-causes writes"
        raise UsageError(
            f"--cause: unknown cause {requested[:40]!r}; omit the option{advice}. "
            f"The names reveal the answers, and are in {place}"
        )
    return name


def list_drawn_causes(file: CausesFile, family: str, own_causes: Sequence[str]) -> list[str]:
    """Prefer the causes that a file adds. The shipped ones would crowd them out, and only serve as wrong diagnoses."""
    names = file.list_family(family)
    return [name for name in names if name in own_causes] or names


def draw_cause(file: CausesFile, names: Sequence[str], seed: int) -> str:
    # Two draws, so that a seed picks the same cause on every machine, unless that cause has requirements.
    drawn = random.Random(f"{seed}/requirements").choice(names)
    portable = [name for name in names if not (file.cause[name].requires or file.cause[name].precondition)]
    return random.Random(f"{seed}/cause").choice(portable) if drawn in portable else drawn


def encode_cause(name: str, count: int, seed: int) -> str:
    checksum = crc32(f"{seed}/{count}/{name}".encode())
    return f"{count}-{checksum >> 8:06x}"
