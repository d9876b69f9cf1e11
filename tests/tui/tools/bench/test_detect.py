"""`bench detect`: its shortcut agrees with the real failure detector, and its report with its measurements."""

import json
import random
from collections import Counter

import pytest

from cluster.commands.grammar import parse
from cluster.core.detect.detector import FailureDetector
from cluster.core.detect.events import VerdictChanged
from cluster.core.detect.phi import DETECTORS
from cluster.core.policy import DetectPolicy, Policy
from cluster.core.types import MS, SECOND
from tests.released.json_keys import assert_keeps_keys
from tui.cli import run
from tui.tools.bench.detect.plot import PLOT_WIDTH, plot_tradeoff
from tui.tools.bench.detect.silences import SilenceRecorder, count_convictions, detection_times_us
from tui.tools.bench.detect.sweep import SettingResult, fastest_without_false_positives, sweep_settings
from tui.tools.bench.detect.trial import Condition, Trial

pytestmark = pytest.mark.exhaustive


def run_detector(detector, until_us):
    """Check the detector at each of its deadlines up to `until_us`, and return the times of its convictions."""
    convicted_us = []
    while (due_us := detector.deadline()) <= until_us:
        convicted_us += [due_us for event in detector.check(due_us) if isinstance(event, VerdictChanged)]
    return convicted_us


@pytest.mark.parametrize("decider", DETECTORS)
def test_recorded_silences_give_the_verdicts_of_the_real_detector(decider):
    policy = DetectPolicy(decider=decider, threshold=1.5, acceptable_pause_us=0, timeout_us=300 * MS, window=50)
    detector = FailureDetector(policy, ["n2"])
    recorder = SilenceRecorder(policy)
    rng = random.Random(7)
    now_us = 0
    detector.record_heartbeat("n2", now_us)
    recorder.record_heartbeat("n2", now_us)
    silences = []
    convictions = 0
    for beat in range(2_000):
        if beat % 20 == 0:
            now_us += rng.randrange(500 * MS)
            convictions += len(run_detector(detector, now_us))
            now_us += SECOND
            detector.record_local_pause(SECOND, now_us)
            recorder.record_local_pause(SECOND, now_us)
        now_us += round(rng.expovariate(1 / (120 * MS)))
        convictions += len(run_detector(detector, now_us))
        detector.record_heartbeat("n2", now_us)
        detector.check(now_us)  # reports a recovery
        silences.append(recorder.record_heartbeat("n2", now_us))
    assert convictions > 20
    assert count_convictions(silences, [policy]) == [convictions]

    crashed_us = now_us + 40 * MS
    [detected_us] = run_detector(detector, now_us + 60 * SECOND)
    assert detection_times_us([recorder.silence_at("n2", crashed_us)], policy) == [detected_us - crashed_us]


def sweep(condition):
    trial = Trial(6, Policy(), condition, seed=1).run(20 * SECOND)
    results = sweep_settings(trial, 20 * SECOND, DetectPolicy(), (1, 64), (300 * MS,))
    return {(result.detector, result.value): result for result in results}


def test_healthy_network_has_no_false_positives_and_detects_at_the_timeout():
    results = sweep(Condition("crash"))
    assert [key for key, result in results.items() if result.is_current] == [("akka", "8")]
    assert results["timeout", "300ms"].false_positives == 0
    # The last heartbeat was sent at most one interval before the crash, and takes about one to spread.
    assert 900 <= results["timeout", "1s"].detection_p50_ms <= 1_100


@pytest.mark.parametrize(
    "condition",
    [
        Condition("loss", loss=0.5),
        *[Condition("pause", pause_us=800 * MS), Condition("jitter", jitter_us=600 * MS)],
    ],
    ids=lambda condition: condition.name,
)
def test_higher_threshold_trades_detection_time_for_fewer_false_positives(condition):
    results = sweep(condition)
    strict = results["akka", "1"]
    tolerant = results["akka", "64"]
    assert strict.false_positives > tolerant.false_positives
    assert strict.detection_p50_ms < tolerant.detection_p50_ms
    assert strict.false_positives_per_hour == strict.false_positives * 180


def result(detector, detection_ms, per_hour, is_current=False):
    return SettingResult(detector, "threshold", "8", is_current, detection_ms, detection_ms, per_hour, per_hour)


def test_recommendation_is_the_fastest_setting_without_false_positives():
    results = [result("akka", 100, 5), result("normal", 900, 0), result("timeout", 400, 0)]
    assert fastest_without_false_positives(results) is results[2]
    assert fastest_without_false_positives(results[:1]) is None


def test_plot_places_each_setting_on_both_log_axes():
    lines = plot_tradeoff([result("akka", 100, 2_000, True), result("normal", 1_000, 50), result("timeout", 10_000, 0)])
    rows = {label.strip(): cells for label, bar, cells in (line.partition("│") for line in lines) if bar}
    assert rows == {
        "≥ 1,000": "A",
        "≥ 100": "",
        "≥ 10": " " * (PLOT_WIDTH // 2) + "n",
        "none": " " * (PLOT_WIDTH - 1) + "t",
    }
    assert max(map(len, lines)) <= 80


def test_json_report_recommends_a_valid_tune_command(capsys):
    options = ["--conditions", "Loss", "--loss", "40", "--for", "10s", "--thresholds", "2, 64", "--set", "fanout=2"]
    assert run(["bench", "detect", "-n", "8", *options, "--json"]) == 0
    document = json.loads(capsys.readouterr().out)
    assert_keeps_keys("bench-detect", document)
    [condition] = document["conditions"]
    assert (document["settings"]["fanout"], condition["loss"]) == (2, 0.4)
    assert Counter(each["detector"] for each in condition["results"]) == {
        "akka": 3,
        "normal": 3,
        "cassandra": 3,
        "timeout": 7,
    }
    (_, detector), (_, value) = parse(condition["recommended"]).changes
    [chosen] = [each for each in condition["results"] if (each["detector"], each["value"]) == (detector, value)]
    assert chosen["false_positives"] == 0


@pytest.mark.parametrize(
    "options",
    [
        ["--loss", "99%"],
        ["--thresholds", "nan"],
        ["--thresholds", ""],
        ["--conditions", "rain"],
        ["--set", "speed=2"],
        ["-n", "100", "--for", "1h"],
        ["--for", "1s", "--pause", "2s"],
    ],
    ids=" ".join,
)
def test_invalid_option_is_rejected_in_one_line(options, capsys):
    assert run(["bench", "detect", *options]) == 2
    assert len(capsys.readouterr().err.splitlines()) == 1
