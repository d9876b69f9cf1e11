"""Row encoding, and the broadcast of changed rows."""

import asyncio
import json

import pytest
from rich.style import Style

from tests.tui.web.sample_screen import SampleScreen
from tui.browser.frames import Frame, encode_row
from tui.web.channel import Channel, RenderBudget
from tui.web.limits import RateLimiter

PLAIN = [-1, -1, 0]


class Inbox:
    """A subscriber that queues its messages."""

    def __init__(self) -> None:
        self.is_congested = False
        self.messages: asyncio.Queue[bytes] = asyncio.Queue()

    def send(self, message: bytes) -> None:
        self.messages.put_nowait(message)

    async def next_rows(self) -> dict[int, str]:
        changed = json.loads(await self.messages.get())["changed"]
        return {y: "".join(run[0] for run in runs) for y, runs in changed}


def subscribe(screen: SampleScreen) -> Inbox:
    inbox = Inbox()
    screen.channel.subscribe(inbox)
    return inbox


@pytest.mark.parametrize(
    ("text", "runs"),
    [
        ("╭─⣿█", [["╭─⣿█", *PLAIN]]),
        ("a日本b", [["a", *PLAIN], ["日", *PLAIN, 2], ["本", *PLAIN, 2], ["b", *PLAIN]]),
        ("xe\u0301y", [["x", *PLAIN], ["e\u0301", *PLAIN, 1], ["y", *PLAIN]]),
        ("file\udcff", [["file?", *PLAIN]]),
    ],
    ids=["narrow", "wide", "combining", "undecodable"],
)
def test_characters_that_do_not_fill_one_cell_get_their_own_run(text: str, runs: list[object]) -> None:
    assert json.loads(encode_row([(text, None)])) == runs


def test_styles_are_encoded_and_equal_neighbours_merged() -> None:
    style = Style.parse("bold reverse #010203 on #0000ff")
    row = encode_row([("a", style), ("", None), ("b", style), ("c", Style.parse("default"))])
    assert json.loads(row) == [["ab", 0x010203, 0xFF, 0b100001], ["c", *PLAIN]]


async def test_frame_is_rendered_once_for_all_viewers_and_has_only_changed_rows() -> None:
    screen = SampleScreen("a", "b")
    inboxes = [subscribe(screen) for _ in range(3)]
    assert [await inbox.next_rows() for inbox in inboxes] == [{0: "a", 1: "b"}] * 3
    screen.set_line(1, "replaced before the frame")
    screen.set_line(1, "c")
    assert [await inbox.next_rows() for inbox in inboxes] == [{1: "c"}] * 3
    assert await subscribe(screen).next_rows() == {0: "a", 1: "c"}
    assert screen.renders == 2


def test_channel_without_viewers_needs_no_rendering_or_event_loop() -> None:
    screen = SampleScreen()
    screen.set_line(0, "unseen")
    assert screen.renders == 0


async def test_size_change_sends_every_row() -> None:
    screen = SampleScreen("a", "b", "c")
    inbox = subscribe(screen)
    await inbox.next_rows()
    screen.lines.pop()
    screen.channel.invalidate()
    assert await inbox.next_rows() == {0: "a", 1: "b"}


async def test_congested_viewer_catches_up_without_a_further_change() -> None:
    screen = SampleScreen("a", "b")
    fast = subscribe(screen)
    slow = subscribe(screen)
    await fast.next_rows()
    await slow.next_rows()
    slow.is_congested = True
    screen.set_line(0, "c")
    await fast.next_rows()
    assert slow.messages.empty()
    slow.is_congested = False
    assert await slow.next_rows() == {0: "c", 1: "b"}


def test_rate_limiter_refills_up_to_its_burst() -> None:
    limiter = RateLimiter(rate_per_s=2, burst=3)
    assert [limiter.allow(0), limiter.allow(0, 2), limiter.allow(0)] == [True, True, False]
    assert [limiter.allow(0.5), limiter.allow(0.5)] == [True, False]
    assert [limiter.allow(100, 4), limiter.allow(100, 3)] == [False, True]


def test_render_budget_spaces_frames_by_their_cost_and_saves_up_nothing() -> None:
    budget = RenderBudget(core_share=0.25)
    assert [budget.reserve(0, cost_s) for cost_s in (1, 2, 1)] == [0, 4, 12]
    assert [budget.reserve(100, 1) for _ in range(2)] == [100, 104]


async def test_costly_channel_delays_only_the_channels_in_its_budget() -> None:
    def render() -> Frame:
        return Frame(40, [[(str(sum(range(1_000_000))), None)]])  # takes measurable CPU time

    budget = RenderBudget(core_share=1e-9)
    costly = Channel(render, budget)
    costly.subscribe(first := Inbox())
    await first.next_rows()
    costly.invalidate()  # reserves the cost of its first frame
    Channel(render, budget).subscribe(delayed := Inbox())
    screen = SampleScreen("a")
    independent = subscribe(screen)
    await independent.next_rows()
    screen.set_line(0, "b")
    await independent.next_rows()
    assert delayed.messages.empty()
