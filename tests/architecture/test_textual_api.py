"""Only `tui/terminal/` uses Textual's private API."""

import pytest

from tests.architecture.source import Source, report, sources
from tests.architecture.textual_api import private_api_uses

pytestmark = [pytest.mark.exhaustive, pytest.mark.preflight]


def test_private_api_is_confined_to_the_terminal_package() -> None:
    found = [finding for source in sources("tui/") for finding in private_api_uses(source)]
    assert not found, report(found)


@pytest.mark.parametrize(
    "code",
    [
        "from textual._compositor import CompositorUpdate",
        "import textual._xterm_parser",
        "from textual import _context",
        "def text(app):\n    return app.screen._compositor.render_strips()",
        "from textual.screen import Screen\nclass Mine(Screen):\n    def show(self):\n        self._refresh_layout()",
        "from textual.screen import Screen\nclass Mine(Screen):\n    def _compositor_refresh(self): ...",
    ],
)
def test_planted_use_is_found_outside_the_terminal_package(code: str) -> None:
    assert list(private_api_uses(Source.of("tui/modes/lab/planted.py", code)))
    assert not list(private_api_uses(Source.of("tui/terminal/planted.py", code)))


def test_own_private_member_is_not_reported() -> None:
    code = "from textual.screen import Screen\nclass Mine(Screen):\n    def show(self):\n        self._selected_row = 0"
    assert not list(private_api_uses(Source.of("tui/shell/planted.py", code)))
