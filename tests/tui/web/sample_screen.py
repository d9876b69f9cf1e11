"""`SampleScreen`: a screen that tests edit, and a record of the input that its viewers send."""

import asyncio

from tui.browser.frames import Frame, Span
from tui.web.channel import Channel
from tui.web.messages import Page
from tui.web.viewer import Handler, Viewer


class SampleScreen(Handler):
    """Shows `lines` with `page` to every viewer of a link that has `connect`.

    Attributes:
        inputs: The name and arguments of each call to a handler method.
        renders: The number of frames rendered.
    """

    def __init__(self, *lines: str, page: Page | None = None, columns: int = 40) -> None:
        self.lines: list[list[Span]] = [[(line, None)] for line in lines or ("first screen",)]
        self.page = page or Page()
        self.columns = columns
        self.channel = Channel(self._render)
        self.inputs: asyncio.Queue[tuple[object, ...]] = asyncio.Queue()
        self.renders = 0

    def connect(self, viewer: Viewer) -> Handler:
        viewer.set_page(self.page)
        viewer.show(self.channel)
        return self

    def set_line(self, y: int, text: str) -> None:
        self.lines[y] = [(text, None)]
        self.channel.invalidate()

    async def next_input(self, *, skip: str = "resize") -> tuple[object, ...]:
        """Wait for the next input that is not of the kind `skip`."""
        while (received := await self.inputs.get())[0] == skip:
            pass
        return received

    def _render(self) -> Frame:
        self.renders += 1
        return Frame(self.columns, self.lines)

    def on_key(self, key: str, character: str) -> None:
        self.inputs.put_nowait(("key", key, character))

    def on_paste(self, text: str) -> None:
        self.inputs.put_nowait(("paste", text))

    def on_click(self, column: int, row: int, count: int) -> None:
        self.inputs.put_nowait(("click", column, row, count))

    def on_wheel(self, column: int, row: int, lines: int) -> None:
        self.inputs.put_nowait(("wheel", column, row, lines))

    def on_swipe(self, column: int, row: int) -> None:
        self.inputs.put_nowait(("swipe", column, row))

    def on_resize(self, columns: int, rows: int) -> None:
        self.inputs.put_nowait(("resize", columns, rows))

    def on_disconnect(self) -> None:
        self.inputs.put_nowait(("disconnect",))
