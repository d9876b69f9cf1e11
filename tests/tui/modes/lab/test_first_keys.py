"""The keys that a new user meets first: in the README, the footer and the help."""

import re
from pathlib import Path

import pytest

from tests.tui import sample_views as views
from tests.tui.running_app import dashboard, painted, text_of

pytestmark = pytest.mark.exhaustive

README = Path(__file__).parents[4] / "README.md"


@pytest.mark.parametrize("leader", views.names(5))
async def test_readme_keys_open_no_dialog_whoever_leads(leader):
    keys = re.findall(r"`(\w+)`", re.search(r"^Press `p`.*", README.read_text(), re.MULTILINE)[0])
    healthy = views.build(views.ClusterSpec(leader=leader))
    async with dashboard(view=healthy) as (app, session, pilot):
        for key in keys:
            await pilot.press(key)
            await painted(pilot)
            match "".join(session.submitted[-1:]).split():
                case ["partition", side, *_]:
                    minority = tuple(side.split(","))
                    majority = tuple(node for node in healthy.nodes if node not in minority)
                    split = views.ClusterSpec(leader=majority[0], sides=(majority, minority))
                    app.store.replace_cluster_view(views.build(split))
                case ["heal"]:
                    app.store.replace_cluster_view(healthy)
        assert sorted(text.split()[0] for text in session.submitted) == ["heal", "partition", "pause", "rumor"]


async def test_footer_and_first_page_of_help_have_the_common_keys_at_80x24():
    async with dashboard(size=(80, 24)) as (app, _, pilot):
        assert re.findall(r"(\S) [A-Z]\w+", text_of(app, "keys")) == list("pgxnHWO?q")
        await pilot.press("?")
        await painted(pilot)
        _, heading, *rows = text_of(app, "overlay").splitlines()
        assert "MAIN KEYS" in heading
        keys = [row.strip("│▸ ").split("  ")[0] for row in rows]
        assert keys[: keys.index("")] == ["p", "↑ ↓", "g", "x", "u", "H", "W", "7", "m", "tab", ":", "O", "q"]
