"""Cutting a rehearsal into scenes. The stored rehearsal has a part of two steps and a part of one."""

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.talks import loading, recorded
from scenarios.talks.loading import load_talk
from scenarios.talks.recorded import (
    RecordedPerformance,
    find_fallback,
    find_rehearsed_talk,
    recording_path,
    save_rehearsal,
)
from tests.released.samples import FIFTH, unpacked

pytestmark = pytest.mark.exhaustive


@pytest.fixture
def talk():
    return load_talk(str(FIFTH / "talk.toml"))


@pytest.fixture
def path(talk, tmp_path):
    return recording_path(talk, unpacked("rehearsal.tar.gz", tmp_path, FIFTH) / "runs")


async def test_step_comes_with_the_earlier_scenes_of_its_part(talk, path):
    performance = RecordedPerformance(talk, path)
    first, second = await performance.perform(1)
    path.unlink()  # it is read only once
    (third,) = await performance.perform(2)
    assert (first.step, second.step, third.step) == talk.steps
    assert (first.caption, second.caption) == ("n3 leads term 1.", "After 1.4 s, n1 and n2 elect n1.")
    assert [scene.cluster.nodes["n3"].process for scene in (first, second)] == ["up", "down"]
    assert first.cluster.lab is not None


async def test_takes_after_the_last_step_are_ignored(talk, path):
    (scene,) = await RecordedPerformance(replace(talk, steps=talk.steps[:1]), path).perform(0)
    assert scene.step == talk.steps[0]


async def test_recording_with_too_few_takes_is_rejected(talk, path):
    with pytest.raises(UsageError, match="the recording ends after step 3"):
        await RecordedPerformance(replace(talk, steps=talk.steps * 2), path).perform(0)


async def test_edited_expectation_is_checked_against_the_recording(talk, path):
    steps = (talk.steps[0], replace(talk.steps[1], expect=("{term} = 9",)))
    with pytest.raises(UsageError, match="step 2 of the recording: expect"):
        await RecordedPerformance(replace(talk, steps=steps), path).perform(0)


@pytest.mark.parametrize(
    ("addition", "can_replace_steps"),
    [("", True), ('[[step]]\ncaption = "More"', False)],
    ids=["same steps", "new step"],
)
async def test_rehearsal_of_a_shipped_talk_survives_an_upgrade(
    talk, path, tmp_path, monkeypatch, addition, can_replace_steps
):
    runs, shipped = tmp_path / "runs", tmp_path / "raft.toml"
    for module in (loading, recorded):
        monkeypatch.setattr(module, "shipped_talk_path", lambda name: shipped)
    shipped.write_text(text := (FIFTH / "talk.toml").read_text())
    save_rehearsal(talk, path.rename(tmp_path / "attempt.flt"), runs)
    shipped.write_text(f"retries = false\n{text.replace('leads', 'rules')}\n{addition}")
    assert recording_path(find_rehearsed_talk(load_talk("raft"), runs), runs) == path
    fallback = find_fallback(load_talk("raft"), runs)
    captions = [scene.caption for scene in await fallback.perform(0)] if fallback else []
    assert captions == (["n3 rules term 1."] if can_replace_steps else [])


@pytest.mark.parametrize("edit", [("elect", "elect {check}"), ("{votes} >= 2", "{votes} >= 3")])
async def test_changed_step_keeps_its_rehearsed_caption(talk, path, tmp_path, monkeypatch, edit):
    shipped = tmp_path / "raft.toml"
    monkeypatch.setattr(loading, "shipped_talk_path", lambda name: shipped)
    path.with_name("raft.rehearsed").write_text(text := (FIFTH / "talk.toml").read_text())
    shipped.write_text(text.replace('caption = "', 'caption = "New: ').replace(*edit))
    scenes = await find_fallback(load_talk("raft"), path.parents[1]).perform(1)
    assert [scene.caption for scene in scenes] == ["New: n3 leads term 1.", "After 1.4 s, n1 and n2 elect n1."]


def test_own_talk_with_new_commands_has_no_rehearsal(talk, path):
    assert find_rehearsed_talk(talk, path.parents[1]) == talk
    assert find_rehearsed_talk(replace(talk, retries=False), path.parents[1]) is None
