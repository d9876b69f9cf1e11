"""The README and the manual name only existing paths and links, and their generated tables are current."""

import re
from pathlib import Path

import pytest

from cluster import __version__
from cluster.commands.verbs import INCIDENT_VERBS, VERBS
from cluster.commands.verbs.processes import POWER_VERB
from cluster.commands.verbs.user_node_tables import MESSAGE_NODE_VERBS, SERVER_VERBS
from cluster.telemetry.verdict import ExitCode, Verdict
from scenarios.catalog import load_specs
from tests.architecture.manual import DOCS, KEY_GROUPS, MODES, TABLES, regenerate
from tests.architecture.source import paths

pytestmark = [pytest.mark.exhaustive, pytest.mark.preflight]

ROOT = Path(__file__).parents[2]
README = ROOT / "README.md"
PAGES = [README, ROOT / "CONTRIBUTING.md", *sorted(DOCS.rglob("*.md"))]
INDEX = DOCS / "README.md"
_TOP = ("cluster", "tui", "tests", "scenarios", "requirements", "screenshots")
_PATH = re.compile(rf"`((?:{'|'.join(_TOP)})/[\w./-]*|\w+\.toml)`")
_SOURCE_LINK = re.compile(r"(?:docs/[\w/-]+|README|CONTRIBUTING)\.md(?:#[\w-]+)?")
README_WORDS_MAX = 800


def _page_id(page: Path) -> str:
    return "index" if page == INDEX else page.name


every_page = pytest.mark.parametrize("page", PAGES, ids=_page_id)


def _anchors(page: Path) -> set[str]:
    """Return the anchors that GitHub derives from the page's headings."""
    prose = re.sub(r"```.*?```", "", page.read_text(encoding="utf-8"), flags=re.DOTALL)
    headings = re.findall(r"^#+ (.+)$", prose, re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def _resolves(link: str, page: Path) -> bool:
    path, _, heading = link.partition("#")
    goal = page.parent / path if path else page
    return goal.exists() and (not heading or heading in _anchors(goal))


@every_page
def test_named_paths_exist(page: Path) -> None:
    named = set(_PATH.findall(page.read_text(encoding="utf-8"))) - {"incident.toml", "config.toml"}
    assert [path for path in sorted(named) if "NAME" not in path and not (ROOT / path).exists()] == []


@every_page
def test_links_resolve(page: Path) -> None:
    links = re.findall(r"\]\((?!https?:)([^)]+)\)", page.read_text(encoding="utf-8"))
    assert [link for link in links if not _resolves(link, page)] == []


def test_links_in_messages_help_and_example_files_resolve() -> None:
    tops = ("api", "cluster", "requirements", "scenarios", "tui")
    files = [
        ROOT / "faultline",
        ROOT / "faultline_start.py",
        *(path for top in tops for path in (ROOT / top).rglob("*")),
    ]
    links = {
        link
        for path in files
        if path.is_file() and path.suffix not in (".pyc", ".so", ".zip")
        for link in _SOURCE_LINK.findall(path.read_text(encoding="utf-8", errors="replace"))
    }
    assert {"docs/guides/servers.md", "docs/guides/server-causes.md"} <= links
    assert [link for link in sorted(links) if not _resolves(link, README)] == []


@pytest.mark.parametrize("link", ["docs/servers.md", "docs/guides/servers.md#no-such-heading", "README.md#platforms"])
def test_broken_link_in_a_message_is_found(link: str) -> None:
    assert _SOURCE_LINK.findall(f"(see {link}).") == [link]
    assert not _resolves(link, README)


# The examples in debugging.md run the simulator for several seconds.
@pytest.mark.parametrize("page", PAGES, ids=_page_id)
def test_generated_tables_are_current(page: Path) -> None:
    """`python -m tests.architecture.manual` regenerates them."""
    text = page.read_text(encoding="utf-8")
    assert regenerate(text) == text


def test_repository_has_only_the_pictures_that_a_page_shows() -> None:
    text = "".join(page.read_text(encoding="utf-8") for page in PAGES)
    tracked = {path for path in paths() if path.startswith("screenshots/")}
    assert tracked == set(re.findall(r"!\[[^]]+\]\([./]*(screenshots/[^)]+)\)", text))


def test_every_generated_table_is_used() -> None:
    text = "".join(page.read_text(encoding="utf-8") for page in PAGES)
    assert [name for name in TABLES if f"<!-- {name} -->" not in text] == []


def test_index_links_to_every_page() -> None:
    linked = {(DOCS / link).resolve() for link in re.findall(r"\]\(([^)#]+)", INDEX.read_text(encoding="utf-8"))}
    assert [page for page in PAGES if page.resolve() not in linked] == [README, INDEX]


def test_readme_is_short_and_links_to_the_index() -> None:
    text = README.read_text(encoding="utf-8")
    assert len(text.split()) <= README_WORDS_MAX
    assert "(docs/README.md)" in text


def test_every_verdict_is_defined_with_its_exit_code() -> None:
    text = (DOCS / "reference/verdicts.md").read_text(encoding="utf-8")
    meanings = {int(code): meaning for code, meaning in re.findall(r"^\| (\d+) \|(.+)", text, re.MULTILINE)}
    assert set(meanings) == set(ExitCode)
    for verdict in Verdict:
        assert f"\n| `{verdict.name}` |" in text
        assert [code for code, meaning in meanings.items() if f"`{verdict.name}`" in meaning] == [verdict.exit_code]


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
    assert {verb.name for verb in (*VERBS, *INCIDENT_VERBS, *MESSAGE_NODE_VERBS, *SERVER_VERBS, POWER_VERB)} <= listed


def test_current_version_has_upgrade_notes() -> None:
    assert f"\n## {__version__}\n" in (DOCS / "reference/upgrading.md").read_text(encoding="utf-8")
