"""The mirror of a running dashboard, and the host's links dialog."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import NamedTuple

import pytest
from playwright.async_api import expect
from textual.pilot import Pilot

from cluster.telemetry.event_types.traffic import PHASE_FAILED, PhaseChanged
from scenarios.talks.loading import load_talk
from scenarios.talks.recorded import RecordedPerformance, recording_path
from tests.released.samples import FIFTH, unpacked
from tests.tui.fake_session import FakeSession
from tests.tui.running_app import painted, text_of, toasts
from tests.tui.sample_raft_gossip import healthy, split_brain
from tests.tui.shell.test_quitting import question
from tests.tui.web.browser import PHONE, TIMEOUT_MS, Browser, in_browser_loop
from tests.tui.web.client import PATIENT, Client, connect
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.lab.panes.narrator import current_sentence
from tui.modes.talk.controller import Presentation
from tui.modes.talk.mode import TalkMode
from tui.shell.menu import MenuEntry
from tui.state import UiState
from tui.terminal.snapshot import render_text
from tui.web.host.mode import MirrorMode
from tui.web.links import Link, LinkTable
from tui.web.messages import CloseCode
from tui.web.server import serve
from tui.web.settings import ShareSettings
from tui.widgets.rows import RowPane

pytestmark = pytest.mark.exhaustive

ENTRY = MenuEntry("talks", "raft", "How Raft works", "", "faultline talk raft")


class Host(NamedTuple):
    app: FaultlineApp
    pilot: Pilot[None]
    links: LinkTable
    link: Link

    async def press(self, *keys: str) -> None:
        for key in keys:
            await self.pilot.press(key)
            await painted(self.pilot)

    async def wait_until_mirrored(self, client: Client) -> None:
        await painted(self.pilot)
        await client.wait_until(lambda: [line.rstrip() for line in client.lines] == render_text(self.app).splitlines())


@asynccontextmanager
async def shared_dashboard(state_dir: Path | None = None, *, has_lab: bool = True) -> AsyncIterator[Host]:
    async with serve(ShareSettings(), PATIENT) as links:
        mode = MirrorMode(links)
        options = DashboardOptions([mode], state_dir=state_dir, load_menu=lambda: [ENTRY])
        app = FaultlineApp(FakeSession(), healthy(), UiState(has_lab=has_lab), dashboard_options=options)
        async with app.run_test(size=(80, 24), notifications=True) as pilot:
            await painted(pilot)
            yield Host(app, pilot, links, mode.link)


@pytest.mark.processes
@in_browser_loop
async def test_phone_gets_the_caption_of_a_talk_as_text(browser: Browser, tmp_path: Path) -> None:
    talk = load_talk(str(FIFTH / "talk.toml"))
    path = recording_path(talk, unpacked("rehearsal.tar.gz", tmp_path, FIFTH) / "runs")
    async with serve(ShareSettings(), PATIENT) as links:
        mirror = MirrorMode(links)
        options = DashboardOptions([TalkMode(Presentation(talk, None, RecordedPerformance(talk, path))), mirror])
        app = FaultlineApp(FakeSession(), healthy(), UiState(screen="talk", has_lab=False), dashboard_options=options)
        async with app.run_test(size=(120, 36)) as pilot:
            page = await browser.open(mirror.link.url, width=375, height=667)
            caption = page.locator("#caption")
            await expect(caption).to_have_text("n3 leads term 1.", timeout=TIMEOUT_MS)
            await pilot.press("escape", "n")
            await expect(caption).to_have_text("What happens if n3 crashes?", timeout=TIMEOUT_MS)
            await expect(caption).to_have_css("font-size", "17px")
            await expect(page.locator("#summary")).to_have_css("clip-path", "none")


@pytest.mark.processes
@in_browser_loop
async def test_phone_shows_the_leader_the_faults_and_the_sentence_in_readable_text(browser: Browser) -> None:
    view = split_brain()
    async with shared_dashboard() as host:
        page = await browser.open(host.link.url, **PHONE)
        await expect(page.locator("#facts dd").last).to_have_text("none", timeout=TIMEOUT_MS)
        host.app.store.replace_cluster_view(view)
        await expect(page.locator("#caption")).to_contain_text(current_sentence(view).text, timeout=TIMEOUT_MS)
        for width, height in ((390, 664), (750, 342)):
            await page.set_viewport_size({"width": width, "height": height})
            for text in ("★ n3 leads term 8", "crash n12 pause n11 partition", current_sentence(view).text):
                shown = page.locator("#summary").get_by_text(text)
                await expect(shown).to_be_in_viewport(ratio=1, timeout=TIMEOUT_MS)
                assert await shown.evaluate("(element) => parseFloat(getComputedStyle(element).fontSize)") >= 15


async def test_summary_of_a_silent_lab_states_nothing_about_the_cluster() -> None:
    async with shared_dashboard() as host, connect(host.link.url) as client:
        await client.wait_until(lambda: client.page.get("facts"))
        host.app.store.set_ui_fields(silent_s=5)
        await client.wait_until(lambda: "out of date" in client.page["caption"])
        assert client.page["facts"] == []


async def test_mirror_follows_screens_dialogs_and_size() -> None:
    async with shared_dashboard() as host, connect(host.link.url) as client:
        await client.wait_for_text("EVENTS")
        for key in ("escape", "2", "question_mark", "escape"):
            await host.press(key)
            await host.wait_until_mirrored(client)
        await host.pilot.resize_terminal(100, 30)
        await host.wait_until_mirrored(client)
        assert len(client.lines) == 30


@pytest.mark.parametrize(("key", "top_screen"), [("y", "LinksDialog"), ("ctrl+c", "QuitScreen")])
async def test_token_is_never_mirrored_or_saved(key: str, top_screen: str, tmp_path: Path) -> None:
    async with shared_dashboard(tmp_path) as host, connect(host.link.url) as client:
        await client.wait_for_text("EVENTS")
        assert host.link.url in text_of(host.app, "overlay")
        host.app.screen.query_one(RowPane).post_message(RowPane.Selected(host.link.token))
        await painted(host.pilot)
        await host.press(key)
        assert type(host.app.screen).__name__ == top_screen
        assert host.app.clipboard == (host.link.url if key == "y" else host.link.token)
        await host.pilot.resize_terminal(120, 36)  # the mirror is sent again in full
        await client.wait_until(lambda: len(client.lines) == 36 and "METRICS" in client.text)
        saved = await asyncio.to_thread(lambda: [path.read_text() for path in tmp_path.iterdir()])
        assert not any(host.link.token[:8] in text for text in (*client.received, *toasts(host.app), *saved))
        assert not any("Browser links" in message for message in client.received)


async def test_dialog_counts_viewers_and_revokes_after_confirmation() -> None:
    async with shared_dashboard() as host, connect(host.link.url) as client:
        old_url = host.link.url
        await client.wait_for_text("ctrl+l 1 viewer")  # the screen below the dialog keeps updating
        await host.press("escape", "ctrl+l", "x", "r", "x")
        assert host.link.url == old_url
        assert "1 connected" in text_of(host.app, "overlay")
        await host.press("x")
        assert await client.wait_for_close() == CloseCode.REVOKED
        assert "http" not in text_of(host.app, "overlay")
        assert "Anyone" not in text_of(host.app, "overlay")
        await host.press("r")
        assert host.link.url not in ("", old_url)
        assert host.link.url in text_of(host.app, "overlay")


@pytest.mark.parametrize("key", ["q", "ctrl+c", "ctrl+q", "O"])
async def test_host_is_asked_before_sharing_ends_even_if_no_lab_would_stop(key: str) -> None:
    async with shared_dashboard(has_lab=False) as host, connect(host.link.url) as client:
        await client.wait_for_text("1 viewer")
        await host.press("escape", key)
        if key == "O":
            await asyncio.gather(*(worker.wait() for worker in host.app.workers if worker.name == "menu"))
            await host.press("enter")
        assert question(host.app) == "Sharing will end, and the link will stop working (1 viewer)."
        assert not host.app._exit
        await host.pilot.press("y")
        await host.pilot.pause()
        assert (host.app._exit, host.app.chosen_entry) == (True, ENTRY.command if key == "O" else "")


async def test_host_is_not_asked_after_revoking_the_link() -> None:
    async with shared_dashboard(has_lab=False) as host:
        await host.press("x", "x", "escape")
        host.app.request_quit()
        assert host.app._exit


async def test_run_that_has_failed_quits_without_confirmation() -> None:
    async with shared_dashboard(has_lab=False) as host:
        host.app.store.apply_events((PhaseChanged(host.app.store.view.latest_event_us, PHASE_FAILED),))
        host.app.request_quit()
        assert host.app._exit
