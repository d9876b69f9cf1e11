"""The README and the manual name only existing paths and links, and their generated tables are current."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from cluster import __version__
from cluster.commands.verbs import INCIDENT_VERBS, VERBS
from cluster.commands.verbs.user_node_tables import MESSAGE_NODE_VERBS, SERVER_VERBS
from scenarios.catalog import load_specs
from tests.architecture.manual import DOCS, KEY_GROUPS, MODES, TABLES, regenerate
from tests.marks import exhaustive_except

ROOT = Path(__file__).parents[2]
PAGES = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *sorted(DOCS.rglob("*.md"))]
_TOP = ("cluster", "tui", "tests", "scenarios", "requirements", "screenshots")
_PATH = re.compile(rf"`((?:{'|'.join(_TOP)})/[\w./-]*|\w+\.toml)`")

every_page = pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)


def _anchors(page: Path) -> set[str]:
    """Return the anchors that GitHub derives from the page's headings."""
    headings = re.findall(r"^#+ (.+)$", page.read_text(encoding="utf-8"), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


@every_page
def test_named_paths_exist(page: Path) -> None:
    named = set(_PATH.findall(page.read_text(encoding="utf-8"))) - {"incident.toml", "config.toml"}
    assert [path for path in sorted(named) if "NAME" not in path and not (ROOT / path).exists()] == []


@every_page
def test_links_resolve(page: Path) -> None:
    for link in re.findall(r"\]\((?!https?:)([^)]+)\)", page.read_text(encoding="utf-8")):
        path, _, heading = link.partition("#")
        goal = page.parent / path if path else page
        assert goal.exists(), link
        assert not heading or heading in _anchors(goal), link


def test_pages_named_in_the_source_exist() -> None:
    files = (path for top in ("api", "cluster", "scenarios", "tui") for path in (ROOT / top).rglob("*"))
    texts = (path.read_text(encoding="utf-8") for path in files if path.suffix in (".py", ".toml", ".mjs", ".cjs"))
    named = {name for text in texts for name in re.findall(r"\bdocs/([\w-]+\.md)", text)}
    assert "servers.md" in named
    assert named <= {page.name for page in PAGES}


# The examples in debugging.md run the simulator for several seconds.
@pytest.mark.parametrize(
    "page", exhaustive_except(PAGES, set(PAGES) - {DOCS / "guides/debugging.md"}), ids=lambda page: page.name
)
def test_generated_tables_are_current(page: Path) -> None:
    """`python -m tests.architecture.manual` regenerates them."""
    text = page.read_text(encoding="utf-8")
    assert regenerate(text) == text


def test_every_generated_table_is_used() -> None:
    text = "".join(page.read_text(encoding="utf-8") for page in PAGES)
    assert [name for name in TABLES if f"<!-- {name} -->" not in text] == []


def test_readme_links_to_every_page() -> None:
    text = (ROOT / "README.md").read_text(encoding="utf-8")
    assert [page.name for page in PAGES[1:] if f"({page.relative_to(ROOT)})" not in text] == []


def test_catalog_lists_every_incident_once_with_no_empty_cell() -> None:
    text = (DOCS / "guides/incidents.md").read_text(encoding="utf-8")
    rows = [line.strip("|").split("|") for line in text.splitlines() if re.match(r"\| \d+ \|", line)]
    assert sorted(row[1].strip(" `") for row in rows) == sorted(spec.slug for spec in load_specs())
    assert all(cell.strip() for row in rows for cell in row)


@pytest.mark.parametrize("group", KEY_GROUPS)
def test_key_table_lists_each_key_once(group: str) -> None:
    text = (DOCS / "reference/keys.md").read_text(encoding="utf-8")
    table = text.partition(f"### {MODES.topics[group]}\n")[2].partition("\n#")[0]
    listed = " ".join(re.findall(r"^\| `(.+?)` \|", table, re.MULTILINE)).split()
    keys = {key for action in MODES.actions if action.group == group for key in action.key_label.split()}
    assert sorted(listed) == sorted(keys)


def test_commands_of_every_kind_of_lab_are_listed() -> None:
    text = (DOCS / "reference/keys.md").read_text(encoding="utf-8")
    listed = set(re.findall(r"^\| `([\w-]+)", text, re.MULTILINE))
    assert {verb.name for verb in (*VERBS, *INCIDENT_VERBS, *MESSAGE_NODE_VERBS, *SERVER_VERBS)} <= listed


def test_current_version_has_upgrade_notes() -> None:
    assert f"\n## {__version__}\n" in (DOCS / "reference/upgrading.md").read_text(encoding="utf-8")
