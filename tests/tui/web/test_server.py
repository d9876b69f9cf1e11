"""The sharing server on loopback: tokens, Host and Origin checks, input validation, downloads, limits and TLS."""

import asyncio
import random
import ssl
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from urllib.parse import urlsplit

import aiohttp
import pytest

from cluster.core.errors import UsageError
from tests.tui.web.client import PATIENT, connect, download
from tests.tui.web.sample_screen import SampleScreen
from tui.tools.bench.share_viewers import connect_stalled_viewer
from tui.web.links import Link
from tui.web.messages import CloseCode, Page
from tui.web.server import SECURITY_HEADERS, serve
from tui.web.settings import ShareSettings
from tui.web.viewer import Handler, Viewer

pytestmark = pytest.mark.exhaustive

TAB = "a" * 32
INTERACTIVE = Page(accepts_input=True)
INPUTS = [
    ({"type": "key", "key": "ctrl+z"}, ("key", "ctrl+z", "")),
    ({"type": "key", "key": "shift+tab"}, ("key", "shift+tab", "")),
    ({"type": "text", "text": "/"}, ("key", "slash", "/")),
    ({"type": "text", "text": "é"}, ("key", "é", "é")),
    ({"type": "paste", "text": "a\r\n\tb"}, ("paste", "a\r\n\tb")),
    ({"type": "click", "column": 3, "row": 4, "count": 2}, ("click", 3, 4, 2)),
    ({"type": "wheel", "column": 3, "row": 4, "lines": -3}, ("wheel", 3, 4, -3)),
    ({"type": "swipe", "column": 3, "row": 4}, ("swipe", 3, 4)),
    ({"type": "resize", "columns": 100, "rows": 30}, ("resize", 100, 30)),
]


@asynccontextmanager
async def shared(
    screen: SampleScreen | None = None, settings: ShareSettings | None = None, **limits: float
) -> AsyncIterator[Link]:
    """Serve one link, and fail if the server reports an exception."""
    errors: list[Exception] = []
    async with serve(settings or ShareSettings(), PATIENT._replace(**limits), errors.append) as links:
        yield links.add("viewers", (screen or SampleScreen()).connect)
    assert errors == []


@asynccontextmanager
async def tcp_connection(link: Link) -> AsyncIterator[tuple[asyncio.StreamReader, asyncio.StreamWriter]]:
    reader, writer = await asyncio.open_connection("127.0.0.1", urlsplit(link.url).port)
    try:
        yield reader, writer
    finally:
        writer.transport.abort()


async def request(link: Link, line: str, *headers: str) -> tuple[int, str]:
    """Send a request exactly as given. Return the status and the whole response."""
    async with tcp_connection(link) as (reader, writer):
        writer.write("\r\n".join((f"{line} HTTP/1.1", *headers, "", "")).encode())
        response = (await reader.read()).decode()
    return int(response.split()[1]), response


# ---- tokens ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("token", ["", "0" * 32, "é", "{token}0", "{prefix}"])
async def test_missing_or_wrong_token_receives_nothing(token: str) -> None:
    async with shared() as link:
        url = link.url.replace(link.token, token.format(token=link.token, prefix=link.token[:-1]))
        async with connect(url) as client:
            assert await client.wait_for_close() == CloseCode.INVALID_TOKEN
        assert client.received == []


async def test_input_before_the_token_is_rejected() -> None:
    screen = SampleScreen(page=INTERACTIVE)
    async with shared(screen) as link, connect(link.url, hello=False) as client:
        await client.send("text", text="q")
        assert await client.wait_for_close() == CloseCode.INVALID_TOKEN
    assert screen.inputs.empty()


async def test_renewal_disconnects_viewers_and_invalidates_only_the_old_token() -> None:
    screen = SampleScreen()
    async with serve(ShareSettings(), PATIENT) as links:
        link = links.add("first", screen.connect)
        other = links.add("second", screen.connect)
        old_url = link.url
        async with connect(old_url) as client, connect(other.url) as bystander:
            await client.wait_for_text("first screen")
            link.renew()
            screen.set_line(0, "after renewal")
            assert await client.wait_for_close() == CloseCode.REVOKED
            assert "after renewal" not in client.text
            await bystander.wait_for_text("after renewal")
        async with connect(old_url) as client:
            assert (await client.wait_for_close(), client.received) == (CloseCode.REVOKED, [])
        async with connect(link.url) as client:
            await client.wait_for_text("after renewal")


async def test_revoked_link_does_not_match_an_empty_token() -> None:
    async with shared() as link:
        base = link.url.partition("#")[0]
        link.revoke()
        async with connect(base) as client:
            assert await client.wait_for_close() == CloseCode.INVALID_TOKEN


async def test_end_of_session_is_reported_and_closes_the_port() -> None:
    async with AsyncExitStack() as clients, asyncio.TaskGroup() as tasks:
        async with shared() as link:
            client = await clients.enter_async_context(connect(link.url))
            await client.wait_for_text("first screen")
            closing = tasks.create_task(client.wait_for_close())
        assert await closing == CloseCode.ENDED
    with pytest.raises(ConnectionRefusedError):
        await request(link, "GET /")


async def test_exception_in_the_block_is_not_wrapped() -> None:
    with pytest.raises(UsageError):
        async with shared():
            raise UsageError("from the block")


# ---- HTTP -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        ({"Origin": "https://other.invalid"}, 403),
        ({"Origin": "http://127.0.0.1:1"}, 403),
        ({"Origin": "null"}, 403),
        ({"Origin": "http://other.invalid", "Host": "other.invalid"}, 421),
    ],
)
async def test_websocket_with_foreign_origin_or_host_is_rejected(headers: dict[str, str], status: int) -> None:
    async with shared() as link:
        with pytest.raises(aiohttp.WSServerHandshakeError) as rejection:
            async with connect(link.url, headers=headers):
                pass
    assert rejection.value.status == status


@pytest.mark.parametrize(
    ("line", "headers", "status"),
    [
        ("GET /", ["Host: localhost:9"], 200),
        ("GET /page.js", ["Host: localhost"], 200),
        ("GET /", ["Host: other.invalid"], 421),
        ("GET /", ["Host: localhost", "Origin: http://other.invalid"], 403),
        ("GET /socket", ["Host: localhost"], 403),
        ("GET /socket", ["Host: localhost", "Origin: http://localhost"], 400),
        ("POST /", ["Host: localhost"], 405),
        ("GET /", ["Host: localhost", "Content-Length: 1000000"], 405),
        ("GET /../server.py", ["Host: localhost"], 404),
        ("GET /%2e%2e/server.py", ["Host: localhost"], 404),
    ],
)
async def test_http_status_and_security_headers(line: str, headers: list[str], status: int) -> None:
    async with shared() as link:
        found, response = await request(link, line, *headers)
    assert found == status
    assert all(f"{name}: {value}\r\n" in response for name, value in SECURITY_HEADERS.items())


async def test_oversized_header_is_rejected_and_not_logged(caplog: pytest.LogCaptureFixture) -> None:
    async with shared(header_bytes=200) as link:
        status, _ = await request(link, "GET /", "Host: localhost", f"Authorization: Bearer {link.token * 10}")
    assert (status, caplog.records) == (400, [])


async def test_download_needs_the_token_of_a_link_that_offers_it() -> None:
    files = {"a b.md": lambda: b"report", "later.md": lambda: None}
    async with serve(ShareSettings(), PATIENT) as links:
        owner = links.add("owner", SampleScreen().connect, downloads=files)
        other = links.add("other", SampleScreen().connect)
        url = owner.url
        assert await download(url, "a b.md") == (200, b"report")
        assert (await download(url, "later.md"))[0] == 404
        assert (await download(other.url, "a b.md"))[0] == 404
        assert (await download(url.partition("#")[0], "a b.md"))[0] == 401
        assert (await download(f"{url}0", "a b.md"))[0] == 401
        owner.revoke()
        assert (await download(url, "a b.md"))[0] == 401


async def test_downloads_are_rate_limited() -> None:
    async with shared(download_burst=2, downloads_per_s=1e-9) as link:
        link.downloads = {"file": lambda: b""}
        assert [(await download(link.url, "file"))[0] for _ in range(3)] == [200, 200, 429]


# ---- input ----------------------------------------------------------------------------------------------------------


async def test_interactive_link_delivers_every_kind_of_input() -> None:
    screen = SampleScreen(page=INTERACTIVE)
    async with shared(screen) as link, connect(link.url) as client:
        for message, expected in INPUTS:
            await client.socket.send_json(message)
            assert await screen.inputs.get() == expected


@pytest.mark.parametrize("message", [message for message, _ in INPUTS], ids=str)
async def test_input_on_a_read_only_link_disconnects_the_viewer(message: dict[str, object]) -> None:
    screen = SampleScreen()
    async with shared(screen) as link, connect(link.url) as client:
        await client.socket.send_json(message)
        assert await client.wait_for_close() == CloseCode.READ_ONLY
        assert await screen.inputs.get() == ("disconnect",)


async def test_input_is_ignored_after_the_permission_is_withdrawn() -> None:
    screen = SampleScreen(page=INTERACTIVE)
    async with shared(screen) as link, connect(link.url) as client:
        await client.wait_for_text("first screen")
        link.viewers[0].set_page(Page())
        await client.send("text", text="q")
        await client.socket.close()
        assert await screen.inputs.get() == ("disconnect",)


@pytest.mark.parametrize(
    "message",
    [
        "",
        "[" * 5_000,
        b"{}",
        '{"type": "shell"}',
        '{"type": "hello", "token": ""}',
        '{"type": "key", "key": "enter", "extra": 1}',
        '{"type": "key", "key": "paste"}',
        '{"type": "key", "key": "enter\\n"}',
        '{"type": "text", "text": ""}',
        '{"type": "text", "text": "\\u001b[2J"}',
        '{"type": "text", "text": "\\ud800"}',
        '{"type": "text", "text": "' + "a" * 65 + '"}',
        '{"type": "paste", "text": "\\u009b2J"}',
        '{"type": "paste", "text": "' + "a" * 2_001 + '"}',
        '{"type": "click", "column": -1, "row": 0}',
        '{"type": "resize", "columns": 100000, "rows": 30}',
    ],
    ids=lambda message: repr(message[:45]),
)
async def test_invalid_message_disconnects_the_viewer(message: str | bytes) -> None:
    screen = SampleScreen(page=INTERACTIVE)
    async with shared(screen) as link, connect(link.url) as client:
        await (client.socket.send_str(message) if isinstance(message, str) else client.socket.send_bytes(message))
        assert await client.wait_for_close() == CloseCode.INVALID_MESSAGE
        assert await screen.inputs.get() == ("disconnect",)


@pytest.mark.parametrize("is_authenticated", [False, True])
async def test_oversized_message_disconnects_the_viewer(is_authenticated: bool) -> None:
    async with shared(SampleScreen(page=INTERACTIVE)) as link, connect(link.url, hello=is_authenticated) as client:
        await client.socket.send_str('{"type": "pong"}'.ljust(PATIENT.message_bytes + 1))
        assert await client.wait_for_close() == CloseCode.MESSAGE_TOO_LARGE


@pytest.mark.parametrize("texts", [["a"] * 10, ["a" * 10]], ids=["messages", "characters"])
async def test_input_above_the_rate_limit_disconnects_the_viewer(texts: list[str]) -> None:
    screen = SampleScreen(page=INTERACTIVE)
    async with shared(screen, message_burst=10, messages_per_s=1e-9) as link, connect(link.url) as client:
        for text in texts:  # the token was the first message
            await client.send("text", text=text)
        assert await client.wait_for_close() == CloseCode.RATE_LIMITED
    assert screen.inputs.qsize() == len(texts)  # all but the last message, and the disconnection


async def test_burst_of_input_does_not_hold_up_other_tasks() -> None:
    screen = SampleScreen(page=INTERACTIVE)
    async with shared(screen) as link, connect(link.url) as client:
        await client.wait_for_text("first screen")
        for _ in range(50):
            await client.send("key", key="enter")
        await screen.inputs.get()
        assert screen.inputs.qsize() < 5


async def test_revocation_discards_input_that_has_already_arrived() -> None:
    screen = SampleScreen(page=INTERACTIVE)
    async with shared(screen) as link, connect(link.url) as client:
        await client.wait_for_text("first screen")
        screen.on_paste = lambda text: link.revoke()  # type: ignore[method-assign]
        await client.send("paste", text="")
        await client.send("key", key="enter")
        assert await client.wait_for_close() == CloseCode.REVOKED
        assert await screen.inputs.get() == ("disconnect",)


async def test_failing_handler_disconnects_only_its_viewer() -> None:
    class Failing(Handler):
        def on_key(self, key: str, character: str) -> None:
            raise ZeroDivisionError

    def connect_failing(viewer: Viewer) -> Handler:
        screen.connect(viewer)
        return Failing()

    screen = SampleScreen(page=INTERACTIVE)
    errors: list[Exception] = []
    async with serve(ShareSettings(), PATIENT, errors.append) as links:
        link = links.add("viewers", connect_failing)
        async with connect(link.url) as client, connect(link.url) as bystander:
            await client.send("key", key="enter")
            assert await client.wait_for_close() == CloseCode.INTERNAL_ERROR
            screen.set_line(0, "still running")
            await bystander.wait_for_text("still running")
    assert [type(error) for error in errors] == [ZeroDivisionError]


# ---- connections ----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("scope", ["server", "link"])
async def test_viewer_limit_applies_until_a_viewer_leaves(scope: str) -> None:
    screen = SampleScreen()
    async with serve(ShareSettings(), PATIENT._replace(viewers=1 if scope == "server" else 9)) as links:
        link = links.add("viewers", screen.connect, viewers_max=1 if scope == "link" else 9)
        async with connect(link.url) as first:
            await first.wait_for_text("first screen")
            async with connect(link.url) as second:
                assert await second.wait_for_close() == CloseCode.FULL
        assert await screen.inputs.get() == ("disconnect",)
        async with connect(link.url) as third:
            await third.wait_for_text("first screen")


async def test_reconnection_replaces_its_old_connection_and_learns_which_inputs_arrived() -> None:
    screen = SampleScreen(page=INTERACTIVE)
    async with shared(screen, viewers=1) as link, AsyncExitStack() as stack:
        old = await stack.enter_async_context(connect(link.url, tab=TAB))
        for inputs in (1, 2, 3):
            await old.send("text", text="a")
            while (await screen.inputs.get())[0] != "key":
                pass
            new = await stack.enter_async_context(connect(link.url, tab=TAB))
            assert await old.wait_for_close() == CloseCode.REPLACED
            await new.wait_for_text("first screen")
            assert (new.ping["inputs"], len(link.viewers)) == (inputs, 1)
            old = new


@pytest.mark.parametrize(
    ("first_tab", "second_tab", "is_same_link"),
    [(TAB, "b" * 32, True), (TAB, "", True), ("", "", True), (TAB, TAB, False)],
    ids=["other tab", "no tab", "both without a tab", "other link"],
)
async def test_only_the_same_tab_of_the_same_link_replaces_a_connection(
    first_tab: str, second_tab: str, is_same_link: bool
) -> None:
    screen = SampleScreen()
    async with serve(ShareSettings(), PATIENT._replace(viewers=1)) as links:
        ann, bob = links.add("Ann", screen.connect), links.add("Bob", screen.connect)
        async with connect(ann.url, tab=first_tab) as first:
            await first.wait_for_text("first screen")
            async with connect(ann.url if is_same_link else bob.url, tab=second_tab) as second:
                assert await second.wait_for_close() == CloseCode.FULL
            screen.set_line(0, "still connected")
            await first.wait_for_text("still connected")


async def test_only_the_latest_disconnected_tabs_are_remembered() -> None:
    screen = SampleScreen(page=INTERACTIVE)
    async with serve(ShareSettings(), PATIENT) as links:
        link = links.add("Ann", screen.connect, viewers_max=1)
        known_inputs = []
        for letter in "abacda":
            async with connect(link.url, tab=letter * 32) as client:
                await client.wait_for_text("first screen")
                known_inputs.append(client.ping["inputs"])
                await client.send("key", key="up")
                assert await screen.inputs.get() == ("key", "up", "")
            assert await screen.inputs.get() == ("disconnect",)
    assert known_inputs == [0, 0, 1, 0, 0, 0]


@pytest.mark.parametrize("uses_tls", [False, True])
async def test_idle_connections_are_evicted_and_viewers_are_not(uses_tls: bool, certificate: tuple[Path, Path]) -> None:
    screen = SampleScreen()
    settings = ShareSettings(certificate=certificate[0], private_key=certificate[1]) if uses_tls else None
    tls = ssl.create_default_context(cafile=certificate[0])
    async with shared(screen, settings, pending_connections=2) as link, AsyncExitStack() as stack:
        early = await stack.enter_async_context(connect(link.url, tls=tls))
        await early.wait_for_text("first screen")
        idle = [await stack.enter_async_context(tcp_connection(link)) for _ in range(4)]
        assert [await reader.read() for reader, _ in idle[:2]] == [b"", b""]
        late = await stack.enter_async_context(connect(link.url, tls=tls))
        screen.set_line(0, "second screen")
        await early.wait_for_text("second screen")
        await late.wait_for_text("second screen")


async def test_connections_above_the_accept_rate_wait_in_the_backlog() -> None:
    screen = SampleScreen()
    async with shared(screen, connection_burst=2, connections_per_s=1e-9) as link, connect(link.url) as client:
        assert (await request(link, "GET /", "Host: localhost"))[0] == 200
        async with tcp_connection(link) as (reader, writer):
            writer.write(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
            response = asyncio.ensure_future(reader.read())
            for number in range(10):  # more iterations of the event loop than a request needs
                screen.set_line(0, f"frame {number}")
                await client.wait_for_text(f"frame {number}")
            assert response.cancel(), "the connection was accepted"


async def test_waiting_connection_is_accepted_when_the_rate_allows() -> None:
    async with shared(connection_burst=1, connections_per_s=20) as link:
        responses = await asyncio.gather(*(request(link, "GET /", "Host: localhost") for _ in range(3)))
    assert [status for status, _ in responses] == [200] * 3


async def test_unfinished_request_is_closed_at_its_deadline() -> None:
    async with shared(pending_s=0.05) as link, tcp_connection(link) as (reader, _):
        assert await reader.read() == b""


async def test_viewer_that_answers_no_pings_is_disconnected() -> None:
    screen = SampleScreen()
    async with shared(screen, ping_interval_s=0.01) as link:
        with await asyncio.to_thread(connect_stalled_viewer, link.url):
            assert await screen.inputs.get() == ("disconnect",)
            assert link.viewers == []


async def test_stalled_viewer_skips_frames_and_then_receives_the_current_screen() -> None:
    screen = SampleScreen("", "")
    rng = random.Random(1)
    async with shared(screen, send_buffer_bytes=4_096) as link, connect(link.url) as client:
        with await asyncio.to_thread(connect_stalled_viewer, link.url) as stalled:
            frames = 0
            while screen.channel.skipped_frames < 3:
                frames += 1
                assert frames < 200, "the stalled viewer's frames are being queued"
                screen.set_line(0, f"frame {frames} {rng.randbytes(40_000).hex()}")
                await client.wait_for_text(f"frame {frames} ")
            screen.set_line(1, "last change")
            await client.wait_for_text("last change")
            received = b""
            while b"last change" not in received:
                chunk = await asyncio.to_thread(stalled.recv, 1 << 20)
                assert chunk
                received += chunk
    assert received.count(b'"frame ') < frames


async def test_viewer_with_a_full_send_queue_is_disconnected() -> None:
    screen = SampleScreen()
    async with shared(screen, send_queue_bytes=10_000) as link:
        with await asyncio.to_thread(connect_stalled_viewer, link.url):
            async with connect(link.url) as client:
                await client.wait_for_text("first screen")
                for number in range(100):
                    link.viewers[0].set_page(Page(banner=f"{number:10000}"))
                assert await screen.inputs.get() == ("disconnect",)
                assert len(link.viewers) == 1


async def test_tls_server_does_not_answer_plain_http(certificate: tuple[Path, Path]) -> None:
    settings = ShareSettings(certificate=certificate[0], private_key=certificate[1])
    async with shared(settings=settings) as link, tcp_connection(link) as (reader, writer):
        assert link.url.startswith("https://127.0.0.1:")
        writer.write(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert b"HTTP" not in await reader.read()
