"""A drill that is ended early is saved, and shows its debrief on request."""

from pathlib import Path

from scenarios.drill.report.history import load_all
from tests.tui.web.drill.stepped import BOB, PLAN, serve_stepped_drill


async def test_ending_early_shows_the_debrief_and_saves_the_drill(tmp_path: Path) -> None:
    async with serve_stepped_drill(tmp_path) as drill:
        await drill.run_to_page()
        drill.shared.execute(BOB, "mitigate fencing on")
        drill.shared.end_early()
        await drill.wait_until(lambda: drill.shared.view.debrief)
        debrief = drill.shared.view.debrief
        assert debrief.root_cause == PLAN.root_cause
        assert debrief.incomparable_reason == "the drill was ended early"
        assert not drill.shared.view.is_batch_running
        # No batch ran after the change, so its effect is unknown.
        assert b"recovery not confirmed (the drill was ended early)" in drill.shared.post_mortem()
    await drill.shared.run.close()
    (saved,), errors = load_all(tmp_path / "drills")
    assert (saved.has_final_score, len(saved.log.actions), errors) == (False, 1, [])


async def test_quitting_after_the_page_saves_the_drill(tmp_path: Path) -> None:
    async with serve_stepped_drill(tmp_path) as drill:
        await drill.run_to_page()
    await drill.shared.run.close()
    (saved,), _ = load_all(tmp_path / "drills")
    assert saved.stop_label == "ended early"
    assert len([*(tmp_path / "drills").iterdir()]) == 1
