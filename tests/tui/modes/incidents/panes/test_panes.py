"""The incident panes, using snapshots of a recorded pair of runs and edge cases."""

import re
from pathlib import Path

import pytest
from msgspec.structs import replace
from rich.cells import cell_len

from scenarios.catalog import load_incident
from scenarios.records import RunParams
from scenarios.spec.view import Column, View
from scenarios.watch.description import describe_run
from scenarios.watch.messages import Clock, RecordLines
from scenarios.watch.reducer import apply_updates
from scenarios.watch.run_view import Cell, ObservedFault, RunView
from tests.tui.builders import MODES, ui_state, with_fields
from tests.tui.golden.recorded_runs import incidents_at, initial_incident_view, load_recorded_runs
from tests.tui.incident_views import DRAWN
from tui.modes.incidents.panes.drawings import run_panel
from tui.modes.incidents.panes.narrator import current_sentence
from tui.modes.incidents.panes.run_status import abbreviate_run_state, describe_run_state, notable_settings
from tui.modes.incidents.panes.status import incident_status_rows
from tui.modes.incidents.screens.run import RunScreen
from tui.modes.incidents.state import VARIANTS
from tui.modes.incidents.view import IncidentView
from tui.shell.painting.painter import Painter
from tui.state import Row, UiState
from tui.widgets.themes import THEMES, ThemeStyles

pytestmark = pytest.mark.exhaustive

OVER = incidents_at()
EMPTY_RUN = replace(OVER, runs={"broken": RunView()}, running_variants=("broken",))


def with_outcome(**fields: object) -> IncidentView:
    broken = OVER.runs["broken"]
    assert broken.outcome is not None
    return replace(OVER, runs={"broken": replace(broken, outcome=replace(broken.outcome, **fields))})


def crowded() -> IncidentView:
    """Two hundred orders, three of them charged twice."""
    lines = [{"mono_ns": i, "kind": "charged", "order": f"o-{i:03}", "caller": "w1"} for i in range(200)]
    lines += [{"mono_ns": 500 + i, "kind": "charged", "order": f"o-{i:03}", "caller": "w2"} for i in (7, 77, 177)]
    opened = replace(OVER.runs["broken"].description, initial_row_ids=())  # type: ignore[arg-type]
    run = apply_updates(RunView(), (opened, RecordLines("ledger/payd.jsonl", 1, tuple(lines))))
    return replace(OVER, runs={"broken": run}, running_variants=("broken",))


VIEWS = {
    "nothing": IncidentView(),
    "a list": IncidentView(catalog=initial_incident_view().catalog),
    ("not built"): replace(OVER, incident=replace(OVER.incident, implemented=False, settings=()), runs={}),  # type: ignore[type-var]
    "not run": replace(OVER, runs={}, stored_runs_loaded=True),
    "starting": EMPTY_RUN,
    "one side": incidents_at(1.6, ("broken",)),
    "going": incidents_at(1.6),
    "over": OVER,
    "lost": replace(
        OVER, runs={"broken": replace(OVER.runs["broken"], outcome=None, lost_reason="the runner is gone")}
    ),
    "vacuous": with_outcome(verdict="VACUOUS"),
    "error": with_outcome(verdict="ERROR", error="payd ended with 1: it said nothing"),
    "crowded": crowded(),
    **DRAWN,
}
NO_RUN = "kv1 is not ready after 30 s"
LISTED = tuple(
    replace(
        line, implemented=False, spec_error="scenarios/a/b/incident.toml: toggle[0].name: expected `str`, got `int`"
    )
    if line.number == 1
    else replace(line, last_verdicts={"broken": "VACUOUS", "canonical": "PASS"}, errors=dict.fromkeys(VARIANTS, NO_RUN))
    if line.number == 2
    else line
    for line in initial_incident_view().catalog
)
VIEWS["hard list"] = IncidentView(catalog=LISTED)
BARS = ("incident_title", "incident_summary", "incident_narrator")
PANES = (
    "incidents",
    "incident_details",
    "broken",
    "canonical",
    "incident_timeline",
    "incident_settings",
    "incident_verdict",
    *BARS,
)
SIZES = ((200, 50), (120, 36), (80, 24), (60, 18), (40, 6), (20, 3), (7, 2), (1, 1), (80, 0))
DEFAULT_SIZES = ((80, 24), (20, 3), (80, 0))
OTHER_SIZES = tuple(size for size in SIZES if size not in DEFAULT_SIZES)
UIS = {
    "list": ui_state(screen="incidents", slug="stale-lock-holder"),
    "run": ui_state(screen="run", slug="stale-lock-holder", process="w1", setting="fencing"),
    "ascii": ui_state(screen="run", ascii=True, variant="canonical", violation_index=3),
    "lost": ui_state(
        screen="run",
        slug="no-such",
        process="nobody",
        setting="none",
        violation_index=10_000,
        scroll=10_000,
        variant="canonical",
    ),
}


def render_rows(name: str, view: IncidentView, ui: UiState, width: int = 120, height: int = 36) -> list[Row]:
    rows: list[Row] = MODES.load_renderer(name)(view, ui, width, height)
    return rows


def text_of(name: str, view: IncidentView, ui: UiState = UIS["run"], width: int = 120, height: int = 36) -> list[str]:
    return ["".join(text for text, _ in row) for row in render_rows(name, view, ui, width, height)]


@pytest.mark.parametrize(
    "sizes",
    [
        pytest.param(DEFAULT_SIZES, id="default"),
        pytest.param(OTHER_SIZES, id="other"),
    ],
)
@pytest.mark.parametrize("name", PANES)
def test_rows_fit_their_pane_and_are_hashable(name: str, sizes: tuple[tuple[int, int], ...]) -> None:
    sheets = [ThemeStyles(theme) for theme in THEMES]
    for seen, view in VIEWS.items():
        for kind, ui in UIS.items():
            for width, height in sizes:
                where = (name, seen, kind, width, height)
                rows = render_rows(name, view, ui, width, height)
                assert len(rows) <= height, where
                for row in rows:
                    text = "".join(text for text, _ in row)
                    assert cell_len(text) == len(text) <= width, (where, text)
                    assert all(sheet.is_defined(style) for sheet in sheets for _, style in row), (where, row)
                    hash(row)
                if ui.ascii and name not in ("incident_title",):
                    assert all("".join(text for text, _ in row).translate(SEED_SIGNS).isascii() for row in rows), where


# Non-ASCII characters that incident reports may contain.
SEED_SIGNS = str.maketrans(dict.fromkeys("—“”’≤≥…−×", "."))


def test_panels_preview_the_incident_and_fix_before_a_run() -> None:
    """The summary is complete or omitted. Settings are dropped one by one, those of the minimal fix last."""
    broken, canonical = (
        " ".join(" ".join(text_of(name, VIEWS["not run"])).split()) for name in ("broken", "canonical")
    )
    card = VIEWS["not run"].incident
    assert card is not None
    assert next(texts[0] for key, _, texts in card.sections if key == "summary") in broken
    assert "fencing=on: " in canonical
    assert "lock=raft: " in canonical
    assert "ttl_ms" not in canonical
    lines = text_of("broken", VIEWS["not run"], width=60, height=5)
    assert [line for line in lines if line.strip()] == lines[:2]
    cured_by_lock = replace(VIEWS["not run"], incident=replace(card, minimal_fix=("lock=raft",)))
    for view, first, other in (
        (VIEWS["not run"], "fencing=on: ", "lock=raft: "),
        (cured_by_lock, "lock=raft: ", "fencing=on: "),
    ):
        shown = [" ".join(text_of("canonical", view, width=60, height=height)) for height in range(4, 12)]
        assert any(first in told and other not in told for told in shown)
        assert not any(other in told and first not in told for told in shown)
        assert not any("…" in told for told in shown)


def test_settings_pane_counts_hidden_settings_and_describes_the_selected_one() -> None:
    assert OVER.incident is not None
    toggles = OVER.incident.settings
    many = replace(
        OVER, incident=replace(OVER.incident, settings=tuple(replace(toggle, help="word " * 40) for toggle in toggles))
    )
    short = text_of("incident_settings", many, width=60, height=5)
    assert f"setting 1 of {len(toggles)}" in short[0]
    assert short[-1].rstrip().endswith("…")
    tall = text_of("incident_settings", many, width=60, height=20)
    assert " of " not in tall[0]
    assert " ".join(tall).count("word") == 40


def test_no_verdict_is_shown_during_a_run() -> None:
    for name in PANES[2:]:
        text = " ".join(text_of(name, incidents_at(2.9)))
        assert not any(word in text for word in ("FAIL", "PASS", "violation")), (name, text)


def test_only_a_double_charge_is_marked_bad() -> None:
    before, after = text_of("broken", incidents_at(1.6)), text_of("broken", OVER)
    assert not any("✖" in line for line in before)
    assert sum("2 ✖" in line for line in after) == 10
    styles = {style for row in render_rows("broken", OVER, UIS["run"]) for _, style in row}
    assert "bad" in styles


def test_fixed_run_shows_rejected_requests() -> None:
    lines = text_of("canonical", OVER)
    assert lines[0].startswith(" PASS")
    assert "rejected as stale 10 ✓" in lines[0]
    assert sum("1 ✓" in line for line in lines[1:]) == 10


@pytest.mark.parametrize(("width", "height"), [(78, 9), (57, 11), (58, 11), (40, 12), (57, 30)])
def test_rows_are_aligned_on_both_sides(width: int, height: int) -> None:
    """This also holds if one side has an extra row or wider counters."""
    canonical = OVER.runs["canonical"]
    rows = {name: cells for name, cells in canonical.rows.items() if name != "order-1004"} | {"order-9999": {}}
    view = replace(OVER, runs={**OVER.runs, "canonical": replace(canonical, rows=dict(reversed(rows.items())))})
    for moment in (OVER, incidents_at(1.6), view):
        broken, canonical_ = (text_of(side, moment, width=width, height=height) for side in VARIANTS)
        assert [re.findall("order-[0-9]+", line) for line in broken] == [
            re.findall("order-[0-9]+", line) for line in canonical_
        ]


def test_response_faults_are_described() -> None:
    run = incidents_at(1.6).runs["broken"]
    held = ObservedFault(-1, "hold_response", "checkout > payd", "hand", 1_500.0, run.now_ns - 900_000_000, hits=3)
    for fault, words in (
        (held, "Broken run: responses from payd to checkout are delayed by 1.5 s each (manual), 3 affected so far."),
        (
            replace(held, fault_type="drop_response", duration_ms=None),
            "checkout are dropped after the requests are processed (manual), 3 affected so far.",
        ),
    ):
        said, _ = current_sentence(
            replace(incidents_at(1.6), runs={"broken": replace(run, faults=(fault,))}), UIS["run"]
        )
        assert words in said


@pytest.mark.parametrize(
    ("src", "dst", "label"), [("checkout", "payd", "checkout>payd"), ("america", "warehouse", "amer.>warehouse")]
)
def test_proxy_shows_its_link(src: str, dst: str, label: str) -> None:
    run = incidents_at(1.6).runs["broken"]
    fate = RecordLines(
        "supervisor.jsonl", 1, ({"mono_ns": run.workload_start_ns, "event": "started", "process": "x1", "pid": 4711},)
    )
    stands = {"mono_ns": run.workload_start_ns, "process": "x1", "event": "proxy.stands", "src": src, "dst": dst}
    word = RecordLines("trace/x1.jsonl", 1, (stands,))
    for order in ((fate, word), (word, fate)):
        view = replace(incidents_at(1.6), runs={"broken": apply_updates(run, order)})
        (lane,) = [line for line in text_of("incident_timeline", view) if "x1" in line]
        assert lane.startswith(f" x1 ●  {label} ")
        (status,) = incident_status_rows(view, with_fields(UIS["run"], process="x1"), 80)
        assert f"x1 (proxy between {src} and {dst})" in "".join(text for text, _ in status)


def test_held_lock_shows_owner_and_age_and_stays_visible() -> None:
    card = load_incident("2pc-in-doubt").spec
    first = describe_run(
        card, RunParams(card.slug, "broken", card.variant_settings("broken"), 1, 1.0), Path("/nowhere"), []
    )
    second_ns = 1_000_000_000
    names = [f"A{number}" for number in range(1, 11)]
    promised = [{"mono_ns": i, "kind": "prepared", "account": name, "txn": f"t{i}"} for i, name in enumerate(names)]
    ends = [i for i, name in enumerate(names) if name not in ("A2", "A7")]
    ended = [{"mono_ns": second_ns, "kind": "committed", "account": names[i], "txn": f"t{i}"} for i in ends]
    run = apply_updates(
        RunView(), (first, RecordLines("ledger/banka.jsonl", 1, (*promised, *ended)), Clock(4 * second_ns, 0))
    )
    view = replace(OVER, runs={"broken": run}, running_variants=("broken",))
    lines = text_of("broken", view, width=78)
    assert next(line.split()[1:4] for line in lines if line.startswith(" A7 ")) == ["t6", "4.0", "s"]
    assert next(line.split()[1] for line in lines if line.startswith(" A1 ")) == "–"
    assert {line.split()[0] for line in text_of("broken", view, width=78, height=6) if line.startswith(" A")} >= {
        "A2",
        "A7",
    }


def test_bad_rows_stay_visible_in_a_small_pane() -> None:
    lines = text_of("broken", crowded(), height=8)
    assert [line.split()[0] for line in lines if "✖" in line and "o-" in line] == ["o-007", "o-077", "o-177"]
    assert lines[-1] == " … 195 more: z to enlarge"


def test_newest_rows_come_from_the_active_run() -> None:
    over, first = incidents_at().runs["canonical"], incidents_at(0.05).runs["broken"]
    begun = replace(OVER, runs={"canonical": over, "broken": replace(first, rows={name: {} for name in over.rows})})
    assert [line.split()[0] for line in text_of("broken", begun, height=6)[2:5]] == list(over.rows)[:3]


def test_lanes_show_pauses_and_fault_positions() -> None:
    lines = text_of("incident_timeline", incidents_at(1.6), width=100)
    lane = next(line for line in lines if line.startswith("▸w1"))
    assert "‖Z" in lane
    assert lane.count("‖") > 10
    assert any("pause w1" in line and "inside the window" in line for line in lines)
    assert "━━━" in next(line for line in lines if line.startswith(" vulnerable window"))
    # The first cell of the pause may still hold the mark of the last record.
    assert lane.index("‖‖") - next(line for line in lines if line.startswith(" pause w1")).index("▒") in (0, 1)


def test_selected_process_shows_its_trace_if_there_is_room() -> None:
    lines = text_of("incident_timeline", OVER, width=100, height=20)
    place = lines.index(" w1 trace")
    assert "lock.lost" in lines[-1]
    assert len(lines) == 20
    assert all(" s  " in line for line in lines[place + 1 :])
    assert " w1 trace" not in text_of("incident_timeline", OVER, width=100, height=9)


def test_timelines_share_one_scale() -> None:
    axis = text_of("incident_timeline", OVER, width=160)[0]
    left, right = axis.split("│")
    assert left.split()[1:] == right.split()[1:]


def test_manual_fault_is_distinguished_from_spec_faults() -> None:
    run = incidents_at(1.6).runs["broken"]
    fault = ObservedFault(-1, "kill", "w2", "hand", None, run.workload_start_ns + 10**9)
    view = replace(OVER, runs={"broken": replace(run, faults=(*run.faults, fault))}, running_variants=("broken",))
    assert any("kill w2 (you)" in line for line in text_of("incident_timeline", view, width=100))
    assert "modified manually" in text_of("broken", view)[0]


def test_settings_show_the_values_of_each_side() -> None:
    fencing = next(line for line in text_of("incident_settings", OVER) if "fencing" in line)
    assert fencing.split() == ["▸", "fencing", "off", "on", "live"]
    assert "live (t)" in next(line for line in text_of("incident_settings", incidents_at(1.6)) if "fencing" in line)
    assert "next run" not in "".join(text_of("incident_settings", OVER))


def test_pending_setting_is_not_attributed_to_the_last_run() -> None:
    chosen = replace(OVER, overrides={"broken": {"fencing": "on", "ttl_ms": "500"}})
    assert notable_settings(chosen, "broken") == notable_settings(OVER, "broken")
    heading, *lines = text_of("incident_settings", chosen)
    assert "→ next run" in heading
    assert next(line for line in lines if "fencing" in line).split() == ["▸", "fencing", "→on", "on", "live"]
    assert next(line for line in lines if "ttl_ms" in line).split() == ["ttl_ms", "→500", "1000"]
    begun = replace(chosen, runs={}, running_variants=("broken",))
    assert notable_settings(begun, "broken")[0] == ("fencing", "on", True)
    assert "next run" not in text_of("incident_settings", begun)[0]


def test_run_with_changed_settings_is_marked() -> None:
    broken = replace(OVER.runs["broken"], settings={**OVER.runs["broken"].settings, "ttl_ms": "500"})
    view = replace(OVER, runs={"broken": broken})
    assert ("ttl_ms", "500", True) in notable_settings(view, "broken")
    assert next(line for line in text_of("incident_settings", view) if "ttl_ms" in line).split() == [
        "ttl_ms",
        "→1000",
        "1000",
    ]


def beside(side: str, *, earlier: bool = False, **fields: object) -> IncidentView:
    """Return the pair with one side from an earlier session, or with another seed, scale or settings."""
    run = OVER.runs[side]
    assert run.description is not None
    assert run.outcome is not None
    seed, scale = fields.get("seed", run.description.seed), fields.get("scale", run.description.scale)
    changed = replace(
        run, description=replace(run.description, seed=seed, scale=scale), outcome=replace(run.outcome, **fields)
    )
    ours = OVER.session_run_dirs - {run.description.run_dir} if earlier else OVER.session_run_dirs
    return replace(OVER, runs={**OVER.runs, side: changed}, session_run_dirs=ours)


TOGGLED = OVER.runs["canonical"].settings | {"ttl_ms": "500"}


@pytest.mark.parametrize(
    "view",
    [
        beside("canonical", earlier=True),
        beside("canonical", seed=77),
        beside("canonical", scale=2.0),
        beside("canonical", settings=TOGGLED),
        beside("broken", manual_action_log=("kill w1",)),
    ],
)
def test_incomparable_runs_are_not_compared(view: IncidentView) -> None:
    said = current_sentence(view, UIS["run"])[0]
    assert "the fixed run passed" not in said
    assert said.startswith(
        ("The broken run had 10 violations: duplicate charge.", "FAIL with 10 violations after manual actions")
    )


def test_pair_from_an_earlier_session_is_compared() -> None:
    assert "the fixed run passed" in current_sentence(replace(OVER, session_run_dirs=frozenset()), UIS["run"])[0]


def test_narration_prefers_the_run_of_this_session() -> None:
    assert current_sentence(beside("broken", earlier=True), UIS["run"])[0].startswith("The fixed run passed")


def test_earlier_run_is_labelled() -> None:
    screen = RunScreen(
        ThemeStyles(next(iter(THEMES))),
        Painter(
            MODES,
        ),
    )
    view = beside("canonical", earlier=True)
    assert ("  earlier run", "warn") in screen.title_suffix("canonical", view, 100)
    assert ("  earlier run", "warn") not in screen.title_suffix("broken", view, 100)
    turned = replace(
        OVER, runs={"broken": replace(OVER.runs["broken"], settings=OVER.runs["broken"].settings | {"ttl_ms": "500"})}
    )
    assert screen.title_suffix("broken", turned, 100)[0] == ("  ttl_ms=500*", "warn"), "what was turned stands first"


def test_settings_that_do_not_fit_the_border_are_counted() -> None:
    screen = RunScreen(
        ThemeStyles(next(iter(THEMES))),
        Painter(
            MODES,
        ),
    )
    assert screen.title_suffix("broken", OVER, 27) == (("  fencing=off", "dim"), ("  lock=redis", "dim"))
    assert screen.title_suffix("broken", OVER, 20) == (("  fencing=off", "dim"), ("  +1", "dim"))


def test_run_state_texts() -> None:
    assert describe_run_state(OVER, "broken") == ("FAIL  10 violations", "bad")
    assert abbreviate_run_state(OVER, "broken") == ("FAIL 10", "bad")
    assert abbreviate_run_state(OVER, "canonical") == ("PASS", "good")
    assert describe_run_state(replace(OVER, queued_variants=("canonical",)), "canonical")[0] == "queued"
    assert describe_run_state(VIEWS["lost"], "broken")[0] == "ended without a verdict"


def test_recorded_pair_is_small() -> None:
    assert (Path(__file__).parents[3] / "golden" / "pair.runs").stat().st_size < 100_000
    assert VARIANTS == tuple(load_recorded_runs().news)


def test_long_names_are_truncated_at_the_front() -> None:
    view = incidents_at(1.6)
    run = view.runs["broken"]
    row = next(iter(run.rows.values()))
    rows_of_urls = {f"https://site.example/new/{number}": row for number in range(2)}
    view = replace(view, runs={"broken": replace(run, rows=rows_of_urls)})
    text = "\n".join(
        "".join(part for part, _ in line) for line in run_panel.render_panel(view, "broken", UIS["run"], 100, 20)
    )
    assert "…ps://site.example/new/0 " in text
    assert "…ps://site.example/new/1 " in text


def test_list_values_are_shown_as_words_and_same_as_columns_are_compared() -> None:
    view = incidents_at(1.6)
    run = view.runs["broken"]
    assert run.description is not None
    here, there = (
        Column(title="here", of="history:ok", show="value"),
        Column(title="there", of="history:ok", show="value", same_as="here"),
    )
    declared = View(title="keys", rows="key", column=(here, there))
    rows = {
        "alike": {0: Cell(["db1", "db2"], 1), 1: Cell(["db1", "db2"], 1)},
        "apart": {0: Cell("v1", 1), 1: Cell("v2", 1)},
        "alone": {1: Cell("v3", 1)},
    }
    view = replace(
        view,
        runs={"broken": replace(run, description=replace(run.description, view_spec=declared), rows=rows, counters=())},
    )
    lines = [
        "".join(part for part, _ in line).split()
        for line in run_panel.render_panel(view, "broken", UIS["run"], 100, 20)
    ]
    assert ["alike", "db1", "db2", "db1", "db2", "✓"] in lines
    assert ["apart", "v1", "v2", "✖"] in lines
    assert ["alone", "·", "v3"] in lines
    short = [
        "".join(part for part, _ in line).split() for line in run_panel.render_panel(view, "broken", UIS["run"], 100, 4)
    ]
    assert ["apart", "v1", "v2", "✖"] in short  # bad rows stay visible


def test_earlier_run_with_other_rows_takes_no_space() -> None:
    both = beside("canonical")
    broken, canonical = both.runs["broken"], both.runs["canonical"]
    assert broken.description is not None
    assert canonical.description is not None
    others = {f"other-{name}": row for name, row in canonical.rows.items()}
    earlier = replace(canonical, rows=others, description=replace(canonical.description, initial_row_ids=tuple(others)))
    view = replace(both, runs={"broken": broken, "canonical": earlier})
    for side, other in (("broken", "other-"), ("canonical", " order-")):
        text = "\n".join(
            "".join(part for part, _ in line) for line in run_panel.render_panel(view, side, UIS["run"], 100, 20)
        )
        assert other not in text
        assert "order-" in text
