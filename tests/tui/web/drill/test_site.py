"""A team drill over real connections: separate consoles, shared actions, secrecy, downloads and revocation."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import pytest

from cluster.core.errors import EnvironmentFailed, UsageError
from scenarios.drill.model.team import Member
from scenarios.drill.report.history import load_all
from tests.tui.web.client import Client, connect, download
from tests.tui.web.drill.stepped import ANN, BOB, INSTRUCTOR, MEMBERS, SPEC, SteppedDrill, serve_stepped_drill
from tui.modes.drill.handle import DrillHandle
from tui.shell.input.line_editor import LINE_CHARS_MAX
from tui.web.drill import site
from tui.web.drill.console import BrowserConsole
from tui.web.drill.handle import MemberHandle
from tui.web.drill.site import OBSERVERS_MAX, POST_MORTEM_FILE, TABS_MAX, TIMELINE_FILE
from tui.web.drill.view import OBSERVER
from tui.web.messages import CloseCode

pytestmark = pytest.mark.exhaustive

NOTE = "a private note"
# Short enough not to be wrapped on a wide screen.
SECRETS = (
    SPEC.slug,
    *(" ".join(text.split()[:4]) for text in (SPEC.scenario.title, SPEC.drill.key_evidence, *SPEC.drill.hints)),
)


@asynccontextmanager
async def join(drill: SteppedDrill, member: Member) -> AsyncIterator[Client]:
    """Connect with a wide window, and leave the guide if it is shown."""
    async with connect(drill.url(member)) as client:
        await client.send("resize", columns=220, rows=60)
        await client.wait_until(lambda: len(client.rows) == 60)
        if drill.shared.has_started and "WELCOME" in client.text:
            await client.send("key", key="enter")
            await client.wait_until(lambda: "WELCOME" not in client.text)
        yield client


async def type_line(client: Client, text: str) -> None:
    await client.send("text", text=text)
    await client.send("key", key="enter")


async def test_consoles_are_separate_and_actions_are_shared(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    async with join(drill, ANN) as ann, join(drill, BOB) as bob, join(drill, OBSERVER) as observer:
        await type_line(ann, "/charged")
        await type_line(observer, "/order-1003")
        await type_line(bob, "/lock lost")
        await type_line(bob, ":mitigate fencing on")
        for client, phrase in ((ann, "charged"), (bob, "lock lost"), (observer, "order-1003")):
            await client.wait_for_text("Bob  fencing: off → on")  # in CHANGES
            await client.wait_for_text("Bob mitigate fencing=on")
            await client.wait_for_text(f"matching {phrase} ")
            await client.wait_until(lambda: "searching" not in client.text)  # noqa: B023
            await client.wait_for_text("One batch only, as each reuses the IDs.")


async def test_reconnecting_keeps_the_console_and_the_typed_text(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    async with join(drill, ANN) as ann:
        await ann.send("text", text="uhalf a sentence")
        await ann.wait_for_text("half a sentence")
    await drill.wait_until(lambda: not drill.shared.count_connections(ANN))
    async with join(drill, ANN) as ann:
        await type_line(ann, " and the rest")
        await drill.wait_until(lambda: drill.shared.view.last_update)
    assert drill.shared.view.last_update == "half a sentence and the rest"


async def test_disconnected_console_does_no_work(drill: SteppedDrill, monkeypatch: pytest.MonkeyPatch) -> None:
    await drill.start()
    async with join(drill, BOB):
        pass
    await drill.wait_until(lambda: not drill.shared.count_connections(BOB))
    synced: set[Member] = set()
    sync = BrowserConsole.sync

    def record(console: BrowserConsole) -> None:
        synced.add(console.member)
        sync(console)

    monkeypatch.setattr(BrowserConsole, "sync", record)
    async with join(drill, OBSERVER) as observer:
        await drill.complete_batches(3)
        await observer.wait_for_text("PAGED")
    assert synced == {OBSERVER}


async def test_start_moves_everyone_out_of_the_waiting_room(drill: SteppedDrill) -> None:
    async with join(drill, ANN) as ann, join(drill, BOB) as bob, join(drill, INSTRUCTOR) as instructor:
        assert SPEC.drill.right not in instructor.text  # a host who opens the wrong link can still close it
        await ann.send("text", text="S")
        await bob.wait_for_text("METRICS")
        await instructor.wait_for_text(SPEC.drill.right)
        await drill.complete_batches(3)
        await bob.wait_for_text("PAGED")
        assert '{"type":"bell"}' in bob.received


async def test_instructor_watches_pauses_and_hints(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    async with join(drill, BOB) as bob, join(drill, INSTRUCTOR) as instructor:
        await instructor.send("text", text="2")
        await instructor.wait_for_text("Watching Bob")
        await bob.send("text", text="/only on this screen")
        await instructor.wait_for_text("/only on this screen")
        await instructor.send("text", text=" ")
        await bob.wait_for_text("PAUSED")
        await type_line(instructor, "h[bold]check <w1>[/bold]")
        await bob.wait_for_text("Instructor: [bold]check <w1>[/bold]")
    await drill.wait_until(lambda: not drill.shared.count_connections(INSTRUCTOR))
    paged_s = drill.shared.view.page_age_s
    drill.session.journal._began_s -= 100
    drill.shared.run.update_view()
    assert drill.shared.view.page_age_s < paged_s + 50  # closing the tab has not restarted the scoring clock
    drill.site.revoke(INSTRUCTOR)
    assert not drill.session.is_paused


async def test_only_the_instructor_sees_the_result_of_an_injection(drill: SteppedDrill, tmp_path: Path) -> None:
    await drill.start()
    drill.shared.instruct(INSTRUCTOR, "inject crash nobody", lambda result: None)
    ((_, on_result, _),) = drill.session.driver._queued_injections
    on_result(f"failed: cannot read {tmp_path}/nobody.pid")
    drill.shared.run.update_view()
    assert [event.text for event in drill.shared.team_view(INSTRUCTOR).activity] == ["failed: cannot read nobody.pid"]
    assert drill.shared.team_view(BOB).activity == ()


@pytest.mark.parametrize("member", MEMBERS, ids=lambda member: member.role)
async def test_only_the_instructor_receives_the_answer(drill: SteppedDrill, member: Member, tmp_path: Path) -> None:
    async with join(drill, member) as client:
        await drill.run_to_page()
        drill.shared.instruct(INSTRUCTOR, f"note {NOTE}", print)
        drill.session.journal.announce(f"{SPEC.slug}: cannot read {tmp_path}")  # as a failing pack does
        drill.shared.execute(BOB, "ack")
        await client.wait_for_text("Bob ack")
        pages = {"t": "TEAM ─", "?": "HELP ─", "o": "SERVICE ─", "m": "MITIGATIONS ─", "p": "EVIDENCE ─"}
        for key, title in pages.items() if member.is_responder else list(pages.items())[:2]:
            await client.send("text", text=key)
            await client.wait_until(lambda: f"╭─ {title}" in client.text and "esc " in client.lines[-1])  # noqa: B023
            await client.send("key", key="escape")
            await client.wait_until(lambda: "esc " not in client.lines[-1])
        await client.send("text", text="g1t")  # the instructor's keys
        await client.wait_for_text("╭─ TEAM ─")
        raw = "".join(client.received)
        secrets = (*SECRETS, NOTE, SPEC.drill.right)  # the diagnosis dialog, which lists all causes, was not opened
        assert [secret for secret in secrets if secret in raw] == ([*secrets] if member == INSTRUCTOR else [])
        await drill.run_to_debrief()
        await client.wait_for_text(SPEC.slug)
        await client.wait_for_text("DEBRIEF")
    assert str(tmp_path) not in "".join(client.received)


async def test_failure_reveals_neither_the_incident_nor_a_path(drill: SteppedDrill, tmp_path: Path) -> None:
    await drill.start()
    async with join(drill, BOB) as bob:
        drill.session.steps.put_nowait(EnvironmentFailed(f"{SPEC.slug}: cannot write {tmp_path}"))
        await bob.wait_for_text("The drill ended early")
    assert SPEC.slug in drill.shared.run.view.failure
    assert not any(secret in "".join(bob.received) for secret in (SPEC.slug, str(tmp_path)))
    assert (await download(drill.url(BOB), POST_MORTEM_FILE))[0] == 404


async def test_debrief_hides_the_path_of_a_damaged_host_file(drill: SteppedDrill, tmp_path: Path) -> None:
    (tmp_path / "effects").mkdir()
    (tmp_path / "effects" / f"{SPEC.slug}.json").write_text("{")
    await drill.run_to_page()
    await drill.run_to_debrief()
    assert tmp_path.name in repr(drill.shared.run.view.debrief)
    assert tmp_path.name not in repr(drill.shared.team_view(BOB))


async def test_documents_are_available_only_after_the_drill(drill: SteppedDrill, tmp_path: Path) -> None:
    requests = [(drill.url(member), name) for member in MEMBERS for name in (POST_MORTEM_FILE, TIMELINE_FILE)]
    await drill.run_to_page()
    assert {(await download(*request))[0] for request in requests} == {404}
    await drill.run_to_debrief()
    for request in requests:
        status, content = await download(*request)
        assert status == 200
        assert b"Bob" in content
        assert tmp_path.name.encode() not in content
    (saved,), _ = load_all(tmp_path / "drills")
    assert saved.log.members == (ANN, BOB, INSTRUCTOR)


async def test_revoked_link_is_rejected_and_a_new_one_keeps_the_console(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    old_url = drill.url(BOB)
    async with join(drill, BOB) as bob:
        await bob.send("text", text="/my search")
        await bob.wait_for_text("my search")
        drill.site.revoke(BOB)
        assert await bob.wait_for_close() == CloseCode.REVOKED
    drill.site.links[BOB].renew()
    base = old_url.partition("#")[0]
    for url, code in (
        (old_url, CloseCode.REVOKED),
        (base, CloseCode.INVALID_TOKEN),
        (f"{base}#{'0' * 32}", CloseCode.INVALID_TOKEN),
    ):
        async with connect(url) as rejected:
            assert await rejected.wait_for_close() == code
            assert rejected.received == []
    async with join(drill, BOB) as bob:
        assert "my search" in bob.text


async def test_observers_are_limited_and_released(drill: SteppedDrill) -> None:
    async with AsyncExitStack() as stack:
        for _ in range(OBSERVERS_MAX):
            await stack.enter_async_context(connect(drill.url(OBSERVER)))
        await drill.wait_until(lambda: drill.shared.count_connections(OBSERVER) == OBSERVERS_MAX)
        async with connect(drill.url(OBSERVER)) as extra:
            assert await extra.wait_for_close() == CloseCode.FULL
        async with join(drill, ANN) as ann:
            assert f"{OBSERVERS_MAX} observers" in ann.text
    await drill.wait_until(lambda: not drill.shared.count_connections(OBSERVER))
    assert all(tab.console.member != OBSERVER for tab in drill.site._tabs)


@pytest.mark.parametrize("member", [BOB, OBSERVER], ids=lambda member: member.role)
async def test_reconnections_keep_the_open_prompt_and_one_connection(drill: SteppedDrill, member: Member) -> None:
    await drill.run_to_page()
    presence = []
    drill.site.on_presence = lambda member, is_connected: presence.append(is_connected)
    async with AsyncExitStack() as stack:
        client = await stack.enter_async_context(connect(drill.url(member), tab="a" * 32))
        await client.send("text", text="/my search")
        await client.wait_for_text("/my search")
        for _ in range(TABS_MAX):
            client = await stack.enter_async_context(connect(drill.url(member), tab="a" * 32))
            await client.wait_for_text("/my search")
            assert client.page["is_typing"]
        assert (drill.shared.count_connections(member), presence) == (1, [True])


async def test_open_search_is_extended_by_new_batches(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    handle = DrillHandle(drill.shared.run)
    for phrase in ("charged", "charged", "lock lost"):
        await drill.complete_batches(1)
        await handle.search(phrase)
        fresh = DrillHandle(drill.shared.run)
        await fresh.search(phrase)
        assert handle.view.search == fresh.view.search
        assert len(handle.view.search.counts) == len(drill.session.batches)


async def test_pinning_reads_no_files_and_searches_no_batches(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    drill.session.driver.load_observation = lambda batch: pytest.fail("read the batch's files")  # type: ignore[method-assign]
    handle = MemberHandle(drill.shared, BOB)
    handle.execute("pin 1:ledger/payd:1")
    with pytest.raises(UsageError):
        handle.execute("pin trace/w1 lock lost")
    assert [*drill.shared.view.pins] == ["1:ledger/payd:1"]


async def test_paste_is_inserted_in_full_or_rejected(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    async with join(drill, ANN) as ann:
        await ann.send("text", text="/ab")
        await ann.send("paste", text="c\nd")
        await ann.wait_for_text("one line at a time")
        await ann.send("paste", text="x" * LINE_CHARS_MAX)
        await ann.wait_for_text("too long")
        await ann.send("paste", text="c\td")
        await ann.wait_for_text("/abc d")


async def test_team_sees_who_paused(drill: SteppedDrill) -> None:
    await drill.start()
    drill.shared.instruct(INSTRUCTOR, "pause", print)
    assert [event.actor for event in drill.shared.team_view(BOB).activity] == [INSTRUCTOR.name]


async def test_observers_over_their_budget_wait_and_responders_do_not(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(site, "OBSERVERS_CORE_SHARE", 1e-9)
    async with serve_stepped_drill(tmp_path) as drill, join(drill, BOB) as bob:
        async with connect(drill.url(OBSERVER)) as first:
            await first.wait_for_text("WELCOME")
            await first.send("key", key="down")  # the next frame uses up the budget
        await drill.wait_until(lambda: not drill.shared.count_connections(OBSERVER))
        async with connect(drill.url(OBSERVER)) as second:
            await drill.wait_until(lambda: drill.shared.count_connections(OBSERVER))
            await drill.run_to_page()
            await bob.wait_for_text("PAGED")
            drill.site.revoke(OBSERVER)
            await second.wait_for_close()
    assert second.rows == []
