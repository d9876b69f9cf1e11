"""A data directory stores its membership: the next start reuses it, or is rejected with the options to use."""

from __future__ import annotations

from contextlib import ExitStack
from pathlib import Path

import pytest

from cluster.core.errors import EnvironmentFailed, NewerFormat, UsageError
from cluster.supervisor import data
from cluster.supervisor.profiles import nodes_of, voters_of
from cluster.telemetry.control import LabSpec


def asked(directory: Path, nodes: int = 0, voters: int = 0) -> LabSpec:
    return LabSpec(nodes=nodes, voters=voters, data_dir=str(directory))


def opened(directory: Path, nodes: int, voters: int = 0) -> LabSpec:
    """A lab had this data, and has ended."""
    spec = data.settled(asked(directory, nodes, voters))
    with ExitStack() as stack:
        data.claim(directory, spec, stack)
    return spec


def test_without_data_and_with_new_data_a_lab_is_what_was_asked_for(tmp_path: Path) -> None:
    assert data.settled(LabSpec(nodes=0)).nodes == 5
    assert data.settled(asked(tmp_path / "new", 3, 1)) == asked(tmp_path / "new", 3, 1)
    assert data.settled(asked(tmp_path)).nodes == 5


def test_the_next_lab_has_the_same_nodes_and_founders(tmp_path: Path) -> None:
    opened(tmp_path, 7, 3)
    for again in (asked(tmp_path), asked(tmp_path, 7), asked(tmp_path, 7, 3), asked(tmp_path, 0, 3)):
        spec = data.settled(again)
        assert (nodes_of(spec), voters_of(spec)) == (tuple(f"n{number}" for number in range(1, 8)), ("n1", "n2", "n3"))
        assert data.settled(spec) == spec  # the front asks, and the supervisor again
    wants = f"{tmp_path} holds a lab of 7 nodes (initial voters: 3): use -n 7 --voters 3, or omit -n and --voters"
    for other in (asked(tmp_path, 5), asked(tmp_path, 7, 5), asked(tmp_path, 0, 1)):
        with pytest.raises(UsageError) as refused:
            data.settled(other)
        assert str(refused.value) == wants


def test_who_joined_later_is_there_again_and_the_first_command_line_still_works(tmp_path: Path) -> None:
    spec = opened(tmp_path, 2, 1)
    data.remember(tmp_path, spec, ("n1", "n2", "n9"))
    for again in (asked(tmp_path), asked(tmp_path, 2, 1), asked(tmp_path, 3)):
        spec = data.settled(again)
        assert (nodes_of(spec), voters_of(spec)) == (("n1", "n2", "n9"), ("n1",))
    opened(tmp_path, 3)
    assert data.settled(asked(tmp_path, 2)).nodes == 3
    with pytest.raises(UsageError, match="-n 3 --voters 1"):
        data.settled(asked(tmp_path, 4))


def test_folders_alone_say_who_is_there_and_the_start_who_votes(tmp_path: Path) -> None:
    """Their nodes had not written anything."""
    for name in ("n1", "n2", "n10", "notes"):
        (tmp_path / name).mkdir()
    assert nodes_of(data.settled(asked(tmp_path))) == ("n1", "n2", "n10")
    with pytest.raises(UsageError, match="3 nodes: use -n 3, or"):
        data.settled(asked(tmp_path, 5))
    opened(tmp_path, 3, 1)
    assert voters_of(data.settled(asked(tmp_path))) == ("n1",)


def test_a_newer_file_is_named_and_a_damaged_one_is_not_guessed_at(tmp_path: Path) -> None:
    path = tmp_path / "group.json"
    path.write_text('{"version": 2, "members": {}}')
    with pytest.raises(NewerFormat, match=r"version 2 .* up to 1"):
        data.settled(asked(tmp_path))
    for text in (
        "",
        "{",
        '{"version": 1}',
        '{"version":1,"nodes":["n1"],"founders":["n2"]}',
        '{"version":1,"nodes":["n1","../x"],"founders":["n1"]}',
    ):
        path.write_text(text)
        with pytest.raises(EnvironmentFailed, match=r"group\.json is damaged \(.*\): delete it"):
            data.settled(asked(tmp_path))


def test_one_lab_at_a_time_and_each_has_epochs_of_its_own(tmp_path: Path) -> None:
    spec = data.settled(asked(tmp_path, 3))
    with ExitStack() as stack:
        first = data.claim(tmp_path, spec, stack)
        with pytest.raises(EnvironmentFailed, match="in use by a running lab"):
            data.claim(tmp_path, spec, stack)
    with ExitStack() as stack:
        assert data.claim(tmp_path, spec, stack) > first


def test_who_looked_before_another_lab_began_there_changes_nothing(tmp_path: Path) -> None:
    """With three founders instead of one, two could lead at once."""
    stale = data.settled(asked(tmp_path, 3))
    opened(tmp_path, 3, 1)
    with ExitStack() as stack, pytest.raises(EnvironmentFailed, match="modified by another lab"):
        data.claim(tmp_path, stale, stack)
    assert data.settled(asked(tmp_path)).founders == ("n1",)


def test_what_cannot_be_written_down_is_told(tmp_path: Path) -> None:
    spec = opened(tmp_path, 3)
    (tmp_path / "group.json.new").mkdir()
    with pytest.raises(EnvironmentFailed, match=r"cannot write .*group\.json"):
        data.remember(tmp_path, spec, ("n1", "n2", "n3", "n4"))
