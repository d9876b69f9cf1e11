"""The host's side of `drill --share`: options, the text prompt, and the process's lifetime."""

import asyncio
import json
import signal
from pathlib import Path
from urllib.parse import urlsplit

import aiohttp
import pytest

from cluster.core.errors import UsageError
from scenarios.drill.lab.faults import pick_fault
from scenarios.drill.model.team import Member, Role
from tests.scenarios.drill.lab.seeds import SEED_COUNT
from tests.tui.metrics import scraping
from tests.tui.web.client import connect
from tests.tui.web.drill.host_process import run_host
from tests.tui.web.drill.stepped import ANN, BOB, INSTRUCTOR, SPEC, SteppedDrill
from tests.tui.web.drill.test_site import type_line
from tui.cli.drill import share as drill_share
from tui.cli.drill.drill import command
from tui.cli.drill.share import HostPrompt, build_team
from tui.cli.exits import INTERRUPTED, UNKNOWN
from tui.web.drill.view import OBSERVER
from tui.web.messages import CloseCode


def read_all_files(directory: Path) -> bytes:
    return b"".join(path.read_bytes() for path in directory.rglob("*") if path.is_file())


def open_prompt(drill: SteppedDrill) -> tuple[HostPrompt, list[str]]:
    printed: list[str] = []
    return HostPrompt(drill.shared, drill.site, printed.append), printed


@pytest.mark.parametrize("values", [("Ann,Bob",), (" Ann , Bob ,",), ("Ann", "Bob")])
def test_first_responder_is_the_commander(values: tuple[str, ...]) -> None:
    assert build_team(values).members == (ANN, BOB, INSTRUCTOR)


@pytest.mark.parametrize(
    "names", [",", "Ann,ann", "Ann,Observers", "instructor", "a,b,c,d,e,f,g,h,i", "A\x1b[2J", "x" * 25]
)
def test_invalid_names_are_rejected(names: str) -> None:
    with pytest.raises(UsageError, match="--responders"):
        build_team((names,))


@pytest.mark.parametrize(
    ("arguments", "named"),
    [
        ("--responders Ann", "--share"),
        ("--share --script x", "--script"),
        ("--share --lines", "--lines"),
        ("--share --join observer", "--join observer"),
        ("--share --responders Ann --join", "--responders"),
    ],
)
def test_conflicting_options_are_rejected(arguments: str, named: str) -> None:
    with pytest.raises(UsageError, match=named):
        command.main(arguments.split(), standalone_mode=False)


async def test_host_is_not_shown_the_answer(drill: SteppedDrill) -> None:
    prompt, printed = open_prompt(drill)
    prompt.print_introduction()
    prompt.execute("START")
    await drill.complete_batches(3)
    for line in ("who", "links", "help", "start", "resume", "revoke nobody", "add", "who else", "stat", ""):
        prompt.execute(line)
    output = "\n".join(printed)
    assert all(link.url in output for link in drill.site.links.values())
    assert not any(secret in output for secret in (SPEC.slug, SPEC.scenario.title, SPEC.drill.right, "seed"))


async def test_host_adds_revokes_and_renews_links(drill: SteppedDrill) -> None:
    prompt, printed = open_prompt(drill)
    await drill.run_to_page()
    prompt.execute("add  Cy Young")
    cy = Member("Cy Young", Role.RESPONDER)
    async with connect(printed[-1].split()[-1]) as client:
        await client.send("text", text="a")
        await drill.wait_until(lambda: drill.session.actions)
        prompt.execute("revoke cy young")
        assert await client.wait_for_close() == CloseCode.REVOKED
    assert drill.session.actions[0].actor == cy.name
    assert drill.url(cy) == ""
    before = drill.url(OBSERVER)
    prompt.execute("renew observers")
    assert printed[-1].split()[-1] == drill.url(OBSERVER) != before


async def test_host_resumes_for_an_absent_instructor(drill: SteppedDrill) -> None:
    prompt, _ = open_prompt(drill)
    await drill.start()
    drill.shared.instruct(INSTRUCTOR, "pause", print)
    assert drill.shared.view.is_paused
    prompt.execute("resume")
    assert not drill.session.is_paused


async def test_quitting_a_running_drill_needs_two_requests_in_a_row(drill: SteppedDrill) -> None:
    prompt, _ = open_prompt(drill)
    await drill.start()
    for line in ("quit", "who", "quit"):
        prompt.execute(line)
    assert not prompt.stopped.is_set()
    prompt.execute("quit")
    assert prompt.stopped.is_set()


async def test_unattended_host_stops_after_the_drill_and_the_last_tab(
    drill: SteppedDrill, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(drill_share, "UNATTENDED_STOP_DELAY_S", 0.0)
    prompt, _ = open_prompt(drill)
    prompt.continue_unattended()
    await drill.run_to_page()
    async with connect(drill.url(BOB)) as bob:
        await bob.wait_for_text("WELCOME")
        await drill.run_to_debrief()
        await bob.wait_for_text("DEBRIEF")
        assert not prompt.stopped.is_set()
    await prompt.stopped.wait()


@pytest.mark.smoke
@pytest.mark.processes
@pytest.mark.exhaustive
async def test_lab_drill_is_shared_without_a_terminal(tmp_path: Path) -> None:
    async with run_host(tmp_path, "--lab", "--json") as host, connect(host.links["Responder"]) as responder:
        assert list(host.links) == ["Commander", "Responder", "Instructor", "Observers"]
        await responder.wait_for_text("WELCOME")
        host.type("start")
        await responder.wait_until(lambda: "n5" in responder.text and "INFO" in responder.text)
        for key in ("ctrl+z", "ctrl+c", "ctrl+q", "ctrl+p"):
            await responder.send("key", key=key)
        await responder.send("text", text="q:quit")
        await responder.send("key", key="enter")
        await responder.send("text", text="t")
        await responder.wait_for_text("╭─ TEAM ─")  # the host has neither stopped nor exited
        (code, output), close_code = await asyncio.gather(host.quit(), responder.wait_for_close())
    assert (code, json.loads(output), close_code) == (UNKNOWN, {"drills": []}, CloseCode.ENDED)
    assert tmp_path.name not in "".join(responder.received)


@pytest.mark.processes
@pytest.mark.slow
@pytest.mark.timeout(300)
async def test_browser_counts_down_from_the_repair_to_the_recovery(tmp_path: Path) -> None:
    seed = SEED_COUNT["crashed_process-1"]
    fault = pick_fault(seed)
    async with run_host(tmp_path, "--lab", "--seed", str(seed)) as host, connect(host.links["Commander"]) as commander:
        await commander.wait_for_text("WELCOME")
        host.type("start")
        await commander.send("key", key="enter")
        await commander.wait_for_text("You were paged")
        for line in (f":diagnose {fault.cause.id}", f":detail {fault.nodes[0]}", ":mitigate repair yes"):
            await type_line(commander, line)
        for text in ("repair crew at work: ", "confirming recovery: up to ", "✓ mitigate"):
            await commander.wait_for_text(text)
        await type_line(commander, ":resolve")
        await commander.wait_for_text("DEBRIEF")


@pytest.mark.processes
@pytest.mark.exhaustive
async def test_metrics_are_exported_before_and_after_the_start(tmp_path: Path) -> None:
    async with run_host(tmp_path, "--lab", "--metrics", "0") as host, connect(host.links["Commander"]) as commander:
        port = urlsplit(next(line for line in host.printed if "/metrics" in line).split()[-1]).port
        assert port is not None
        await commander.wait_for_text("WELCOME")
        _, waiting = await asyncio.to_thread(scraping.request, port)
        assert scraping.parse(waiting)["faultline_drill_batch_running",] == 0
        host.type("start")
        running = waiting
        while not scraping.parse(running)["faultline_drill_batch_running",]:
            assert await commander.receive() is not None
            _, running = await asyncio.to_thread(scraping.request, port)
        assert scraping.decreased_counters(scraping.parse(waiting), scraping.parse(running)) == []
        await asyncio.gather(host.quit(), commander.wait_for_close())


@pytest.mark.processes
@pytest.mark.exhaustive
async def test_interrupted_drill_resumes_with_its_team_and_new_links(tmp_path: Path) -> None:
    seed = ("--seed", "7")  # without it, --join would accept an invitation from another test
    async with (
        run_host(tmp_path, SPEC.slug, *seed, "--responders", "Ann,Bob") as first,
        connect(first.links["Bob"]) as bob,
    ):
        await bob.wait_for_text("WELCOME")
        first.type("start")
        await bob.wait_for_text("METRICS")
        await bob.send("text", text=":note before the interruption")
        await bob.send("key", key="enter")
        await bob.wait_for_text("Bob note")
        first.process.send_signal(signal.SIGHUP)
        assert await bob.wait_for_close() == CloseCode.ENDED
        assert await first.process.wait() == INTERRUPTED
        await first.process.communicate()
    stored = read_all_files(tmp_path)
    assert b"before the interruption" in stored
    assert not any(urlsplit(url).fragment.encode() in stored for url in first.links.values())
    async with run_host(tmp_path, "--join", *seed) as second, connect(second.links["Ann"]) as ann:
        await ann.send("text", text="S")
        await ann.wait_for_text("Bob note")
        second.process.kill()
        await second.process.communicate()
    with pytest.raises(aiohttp.ClientConnectionError):
        async with connect(second.links["Ann"]):
            pass
