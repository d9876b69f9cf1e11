"""An unshrunk story shows the fault that a test has planted among harmless ones, in real runs of a buggy server."""

import json
import random
import re
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.e2e.cli_process import faultline
from tests.marks import slow_except
from tests.programs import needs

pytestmark = pytest.mark.exhaustive

SERVERS = f"""
[param]
bug = "none"

[server.backend]
ports = ["peer"]
cwd = "{{data}}"
command = ["{{python}}", "-IS", "{Path(__file__).with_name("buggy_store.py")}", "backend", "{{peer}}"]
ready = {{ command = ["true"] }}
action.stats = {{ command = ["true"] }}

[server.spare]
command = ["sleep", "1000"]
ready = {{ command = ["true"] }}
action.stats = {{ command = ["true"] }}
action.chop = {{ command = ["truncate", "-s", "0", "{{data}}/log"], effect = "damage" }}

[server.store]
ports = ["client"]
cwd = "{{data}}"
command = [
  "{{python}}", "-IS", "{Path(__file__).with_name("buggy_store.py")}", "{{param.bug}}", "{{client}}",
  "127.0.0.1:{{backend.peer}}",
]
client = "redis://127.0.0.1:{{client}}"
action.open = {{ command = ["sh", "-c", "touch {{data}}/open && sync {{data}}"] }}
action.stats = {{ command = ["true"] }}
action.chop = {{ command = ["truncate", "-s", "0", "{{data}}/log"], effect = "damage" }}
"""
# These harm no plant, whenever they strike.
HARMLESS = ("pause store for 100ms", "pause spare for 200ms", "action stats store", "slow store 20ms for 200ms")
CRASH = "crash store for 100ms"
GUILTY_S = 5


class Plant(NamedTuple):
    """`words` are in the line of the `guilty` fault, and `noun` counts its kind.

    `twins` are of its kind and strike another node. `early_twin` strikes its own node, before the first write.
    """

    bug: str
    guilty: str
    words: str
    noun: str
    twins: tuple[str, ...]
    early_twin: str
    harmless: tuple[str, ...] = ()


PLANTS = {
    "power": Plant(
        "never syncs",
        "power store for 200ms",
        "store loses power",
        "power loss",
        ("power spare for 100ms", "power backend for 100ms"),
        "power store for 100ms",
        (CRASH,),
    ),
    "crash": Plant(
        "keeps nothing",
        "crash store for 200ms",
        "store is killed",
        "crash",
        ("crash spare for 100ms", "crash backend for 100ms"),
        CRASH,
    ),
    "action": Plant(
        "none",
        "action chop store",
        "chop store",
        "action",
        ("action chop spare", "action stats backend"),
        "action chop store",
        (CRASH,),
    ),
    "partition": Plant(
        "forwards once",
        "isolate backend for 1s",
        "backend is isolated",
        "partition",
        ("isolate spare for 200ms",),
        "isolate backend for 200ms",
        (CRASH,),
    ),
    "disk": Plant(
        "ignores errors",
        "disk store fail for 1s",
        "disk store fail",
        "disk fault",
        ("disk spare fail for 200ms",),
        "disk store fail for 200ms",
        (CRASH,),
    ),
    "pause": Plant(
        "panics when late",
        "pause store for 1.2s",
        "store is paused for 1.2 s",
        "pause",
        ("pause backend for 200ms", "pause spare for 200ms"),
        "pause store for 200ms",
        ("crash spare for 100ms",),
    ),
    "vote": Plant(
        "forgets its vote",
        "crash store for 3s",
        "store, the leader, is killed",
        "crash",
        ("crash spare for 100ms", "crash backend for 100ms"),
        CRASH,
    ),
}


def write_script(name, seed, *, is_guilty=True):
    """Put four harmless faults before the guilty one, and four after it. Every third seed uses its own kind."""
    plant, rng = PLANTS[name], random.Random(f"{name} {seed}")
    has_twins = seed % 3 == 0
    others = plant.twins if has_twins else (*HARMLESS, *plant.harmless)
    later = [each for each in others if name != "vote" or " store" not in each]  # it is still down
    length_s = 1 if name in ("partition", "disk", "pause") else 0
    lines = [(0.1, plant.early_twin if has_twins else rng.choice(others)), (1, "action open store")]
    lines += [(at_s, rng.choice(others)) for at_s in (2.4, 3.4, 4.4)]
    lines += [(GUILTY_S, plant.guilty)] if is_guilty else []
    lines += [(GUILTY_S + length_s + 0.45 * number, rng.choice(later)) for number in range(1, 5)]
    return "".join(f"at {at_s:g} {command}\n" for at_s, command in lines)


def run_script(folder, command, bug, script, *options):
    (folder / "store.toml").write_text(SERVERS)
    (folder / "script.txt").write_text(script)
    arguments = [command, str(folder / "store.toml"), "--param", f"bug={bug}"]
    arguments += ["--script", str(folder / "script.txt")] if script else []
    arguments += ["--headless"] if command == "own" else ["--out", str(folder), "--jobs", "1"]
    return faultline(folder, *arguments, "--for", "9s", "--rate", "40", *options)


def find_guilty_fault(folder, command, name, seed):
    """Return "shown", "counted" or "hidden"."""
    plant = PLANTS[name]
    options = ("--seed", str(seed)) if command == "own" else ("--seeds", f"{seed}..{seed}", "--no-shrink")
    done = run_script(folder, command, plant.bug, write_script(name, seed), "--json", *options)
    assert done.returncode == 1, done.stderr
    report = json.loads(done.stdout)
    stories = [each["story"] for each in report.get("violations", [report])]
    story = next((each for each in stories if "was lost" in each["headline"]), stories[0])
    assert "not yet established" in story["remark"]
    # A simulated start takes 0.1 s. No other fault is within 0.4 s of the guilty one.
    guilty_s = GUILTY_S + report.get("started_ms", 100) / 1000
    if any(plant.words in line["text"] and abs(float(line["time"][:-2]) - guilty_s) < 0.3 for line in story["lines"]):
        return "shown"
    return "counted" if re.search(rf"\d {plant.noun}[^;]* could also be the cause", story["remark"]) else "hidden"


@needs("native")
@pytest.mark.parametrize("name", slow_except(PLANTS, ["power", "partition", "disk"]))
def test_simulated_story_shows_the_guilty_fault(tmp_path, name):
    seed = list(PLANTS).index(name)
    assert find_guilty_fault(tmp_path, "sim", name, seed) == "shown"


@pytest.mark.processes
def test_real_time_story_shows_the_guilty_fault_and_is_the_same_in_the_debugger(tmp_path):
    done = run_script(tmp_path, "own", "none", write_script("action", 0))
    story = done.stdout.partition("\nrun ")[0]
    assert story.startswith("VIOLATION  An acknowledged write was lost.")
    assert "action chop store runs" in story
    recording = re.search(r"(?m)^recording +(.*)", done.stdout)[1]
    answer = faultline(tmp_path, "debug", recording, "--do", "why violation").stdout
    # A register shows the loss sooner than the final reads do, unless it happens to be overwritten first.
    subject = r"( of the first violation \(linearizability\))?"
    assert re.match(rf"{re.escape(story)}\nEvidence{subject}, by step:", answer)


@needs("native")
def test_late_write_is_not_lost_before_or_after_shrinking(tmp_path):
    done = run_script(tmp_path, "sim", "applies late", "", "--seeds", "0..0")
    assert done.returncode == 1
    assert "write durability" in done.stdout
    assert not re.search(r"(was|were) lost", done.stdout + done.stderr)
    assert re.search(r"returns no value for slot/(\d+)\n.* returns \1 for slot/\1\n", done.stdout)


@needs("native")
def test_vote_that_survives_a_restart_is_shown_before_the_step_that_clears_it(tmp_path):
    done = run_script(tmp_path, "sim", "clears its vote", "at 3 crash store for 1s", "--seeds", "0..0", "--no-shrink")
    assert re.findall(r"(?m)^ +[\d.]+ s  (.*)", done.stdout) == [
        "store: votes for store in term 1",
        "store becomes leader of term 1",
        "store, the leader, is killed",
        "store restarts",
        "store: first state after the restart: follower, term 1, vote for store",
        "store: clears its vote, still in term 1",
    ]


@pytest.mark.slow
@pytest.mark.processes
@needs("native")
@pytest.mark.timeout(1800)
def test_nine_in_ten_stories_show_the_guilty_fault_and_the_others_count_it(tmp_path, record_property):
    cases = [("sim", name, seed) for name in PLANTS for seed in range(6)]
    cases += [("own", name, seed) for name in ("crash", "action", "pause") for seed in (6, 7, 8)]
    results = {case: find_guilty_fault(tmp_path, *case) for case in cases}
    misses = {case: result for case, result in results.items() if result != "shown"}
    record_property("misses", f"{len(misses)} of {len(cases)}: {misses}")
    assert "hidden" not in misses.values()
    assert len(misses) <= len(cases) // 10


@pytest.mark.slow
@needs("native")
@pytest.mark.parametrize("seed", range(6))
@pytest.mark.parametrize("name", PLANTS)
def test_harmless_faults_alone_violate_nothing(tmp_path, name, seed):
    script = write_script(name, seed, is_guilty=False)
    done = run_script(tmp_path, "sim", PLANTS[name].bug, script, "--seeds", f"{seed}..{seed}", "--no-shrink")
    # A run is vacuous if none of its partitions blocks any traffic.
    assert done.returncode == (3 if name == "partition" and seed % 3 == 0 else 0), done.stdout
