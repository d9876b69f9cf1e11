"""Talks with zones. The shipped talk's expectations hold its figures, so rehearsing it checks them."""

import asyncio

import pytest

from cluster.core.errors import UsageError
from scenarios.talks.live import open_performance
from scenarios.talks.loading import load_talk
from tests.scenarios.talks.test_raft_safety import draw_end, rehearse


def write_talk(tmp_path, head, *steps):
    path = tmp_path / "talk.toml"
    path.write_text(f'title = "t"\n{head}\n' + "".join(f'[[step]]\ncaption = "c"\n{step}\n' for step in steps))
    return str(path)


def test_shipped_talk_shows_the_cost_of_each_place():
    captions = [scene.caption for scenes in rehearse(load_talk("regions")).values() for scene in scenes]
    assert [captions[index].split(".")[0].split(",")[0] for index in (1, 2, 4, 6, 7)] == [
        "81 ms",
        "151 ms",
        "221 ms",
        "x=1",
        "x=2",
    ]


@pytest.mark.parametrize(
    ("head", "line", "error"),
    [
        ('zones = "three-region"', "heal", "zones: unknown preset 'three-region'"),
        ('zones = "two-regions"', "crash ap", "a zone (us, eu)"),
        ('zones = "two-regions"\nsimulated = true', "put x 1 from eu", "leave out 'from'"),
        ("", "rtt us eu 5ms", "this lab has no zones"),
    ],
)
def test_invalid_use_of_zones_is_rejected_on_loading(tmp_path, head, line, error):
    with pytest.raises(UsageError) as raised:
        load_talk(write_talk(tmp_path, head, f'do = ["{line}"]'))
    assert error in str(raised.value)


@pytest.mark.processes
@pytest.mark.exhaustive
def test_each_part_of_a_live_talk_starts_with_the_talks_round_trips(tmp_path):
    talk = load_talk(write_talk(tmp_path, 'zones = "two-regions"', 'do = ["rtt us eu 5ms"]', 'part = "again"'))

    async def read_round_trips():
        async with open_performance(talk) as performance:
            scenes = [(await performance.perform(index))[-1] for index in (0, 1)]
        return [scene.cluster.zones.round_trip_us("us", "eu") for scene in scenes]

    assert asyncio.run(read_round_trips()) == [5_000, 80_000]


def test_picture_names_the_zone_of_each_node():
    scene = next(iter(rehearse(load_talk("regions")).values()))[1]
    picture = str(draw_end(scene))
    assert [picture.count(f"({zone})") for zone in ("us", "eu", "ap")] == [2, 2, 1]
