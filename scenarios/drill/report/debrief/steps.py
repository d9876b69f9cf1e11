"""Lists the trainee's changes to the service, each with what the records show after it.

Invariant: a step says what followed, and never what caused it. A job or a timer may have acted at the same moment.
"""

from collections.abc import Sequence
from math import ceil, inf
from typing import NamedTuple

from cluster.text.phrases import format_count
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.server_outcome import Outage
from scenarios.drill.report.debrief.harms import find_harm_suspects
from scenarios.drill.report.debrief.observed_effects import ChangeGroup, group_changes
from scenarios.drill.report.debrief.repairs import find_suspects, list_commands
from scenarios.drill.report.review_model import Statement, Step, Tone
from scenarios.drill.scoring.impact_units import ImpactMeter, format_duration
from scenarios.drill.trainee.shell_effects import Effect, classify, is_read_only, split_command

_STEP_GAP_S = 4.0  # a shorter pause has too few requests to show what the command before it did
# A repair's last failure can precede it, since only some requests fail. A quiet period this long is no such pause.
_QUIET_S = 2.0
_BURST_GAP_S = 8.0  # the shipped jobs run at least every 5 s, so an incident that comes in bursts pauses for less
_RELAPSE_S = 5.0  # a busy host slows requests down for a few seconds at times, which says nothing about a repair
_FAILURES_MIN = 3  # fewer are a hiccup of the host
_WINDOW_S = 10  # the share of failures is compared over this long, which is 100 requests
_SPIKE_S = 2  # a restart fails all requests for about this long
_EFFECT_DELAY_MAX_S = 15.0  # a server can need a timeout of 10 s to react to a command; later is probably unrelated
_SHARE_STEP = 0.2  # smaller differences are within the noise of a steady incident


class _Sequel(NamedTuple):
    """What followed a step. It begins with "no change" only if every part of it `is_unchanged`."""

    text: str
    tone: Tone = "text"
    is_unchanged: bool = False

    @property
    def is_notable(self) -> bool:
        """Whether the service became better or worse."""
        return self.tone != "text"

    @property
    def statement(self) -> Statement:
        return Statement(f"no change: {self.text}" if self.is_unchanged else self.text, self.tone)


_HEALTHY = _Sequel("the service stayed healthy")


class _Spell(NamedTuple):
    """Outages that follow each other closely. A pause of `quiet_s` does not yet show that the spell has ended."""

    began_s: float
    ended_s: float
    failed: int
    slow: int
    quiet_s: float = _QUIET_S

    @property
    def noun(self) -> str:
        return "slow requests" if self.slow == self.failed else "failures"

    def describe_count(self) -> str:
        requests = format_count(self.failed, "request")
        if not self.slow:
            return f"{requests} failed"
        return f"{requests} were slow" if self.slow == self.failed else f"{requests} failed or were slow"


def list_steps(log: DrillLog, meter: ImpactMeter) -> tuple[Step, ...]:
    if log.servers is None:
        groups = group_changes(log, (Verb.MITIGATE, Verb.RESTART))
        return tuple(_build_step(group.records, _compare_batches(group, meter)) for group in groups)
    bursts = _group_commands([record for record in list_commands(log) if not is_read_only(record.action.argument)])
    # A command such as `./check.sh` may be a diagnostic, so it is a step only if something followed it.
    sequels = zip(bursts, _list_sequels(log, bursts), strict=True)
    bursts = [burst for burst, sequel in sequels if _has_known_change(burst) or sequel.is_notable]
    sequels = zip(bursts, _list_sequels(log, bursts), strict=True)
    return tuple(_build_step(_rank_commands(log, burst), sequel.statement) for burst, sequel in sequels)


def _rank_commands(log: DrillLog, burst: Sequence[ActionRecord]) -> list[ActionRecord]:
    """A small screen shows only a step's first command, so that must be the likeliest cause of what followed."""
    assert log.servers is not None
    suspects = [record for harm in log.servers.harms or () for record in find_harm_suspects(log, harm)]
    repairs = _find_repairs(log)
    # Of commands in quick succession, any may have removed the cause. A reference repair begins with what does so.
    references = (*log.servers.repair[:1], *log.servers.other_repair[:1])
    reference_verbs = {verb for command in references for verb in _list_verbs(command)}

    def rank(record: ActionRecord) -> tuple[bool, ...]:
        is_like_reference = bool(reference_verbs & _list_verbs(record.action.argument))
        return record in suspects, record in repairs, is_like_reference, _has_known_change([record])

    return sorted(burst, key=rank, reverse=True)


def _list_verbs(command: str) -> set[tuple[str, ...]]:
    """Return the first two words of each part that may change something, such as `app rollback`."""
    return {(part.program, *part.arguments[:1]) for part in split_command(command) if part.effect != Effect.READ}


def _find_repairs(log: DrillLog) -> list[ActionRecord]:
    """Return the commands that ran while the cause disappeared, or else the last one before."""
    assert log.servers is not None
    if log.servers.cause_removal_s is None or not log.servers.is_cause_gone:
        return []
    present_s, gone_s = log.servers.cause_removal_s
    changes = [record for record in list_commands(log) if not is_read_only(record.action.argument)]
    earlier = [record for record in changes if record.at_s <= gone_s]
    return [record for record in earlier if (record.ended_s or inf) > present_s] or earlier[-1:]


def _add_removal(log: DrillLog, burst: Sequence[ActionRecord], sequel: _Sequel) -> _Sequel:
    """Mark the step that has removed the cause, even if the service recovered only after a later one."""
    repairs = _find_repairs(log)
    if not repairs or any(record not in burst for record in repairs):
        return sequel
    return _Sequel(f"cause removed; {sequel.text}", "good" if sequel.tone == "text" else sequel.tone)


def _has_known_change(burst: Sequence[ActionRecord]) -> bool:
    return any(classify(record.action.argument) == Effect.CHANGE for record in burst)


def _list_sequels(log: DrillLog, bursts: Sequence[Sequence[ActionRecord]]) -> list[_Sequel]:
    ends_s = [*(burst[0].at_s for burst in bursts[1:]), max((batch.ended_s for batch in log.batches), default=0.0)]
    sequels = []
    since_s = 0.0
    for burst, until_s in zip(bursts, ends_s, strict=False):
        done_s = max(map(_find_end_s, burst))
        sequel = _Aftermath(log, since_s, burst[0].at_s, done_s, until_s).describe()
        sequel = _add_removal(log, burst, sequel)
        sequels.append(_add_harms(log, burst, _add_losses(log, burst, sequel)))
        since_s = done_s
    return sequels


def _add_losses(log: DrillLog, burst: Sequence[ActionRecord], sequel: _Sequel) -> _Sequel:
    """Put lost writes first, since no request may fail when they disappear."""
    assert log.servers is not None
    lost = 0
    is_shared = False  # with another step, during which the writes can also have disappeared
    for loss in log.servers.losses:
        suspects = [record for record in find_suspects(log, loss) if not is_read_only(record.action.argument)]
        if not loss.is_from_cause and any(record in burst for record in suspects):
            lost += loss.count
            is_shared |= any(record not in burst for record in suspects)
    if not lost:
        return sequel
    text = f"{format_count(lost, 'acknowledged write')} lost{', in this step or another' if is_shared else ''}"
    return _Sequel(text if sequel == _HEALTHY else f"{text}; {sequel.text}", "bad")


def _add_harms(log: DrillLog, burst: Sequence[ActionRecord], sequel: _Sequel) -> _Sequel:
    """Mark the step if it has all the commands that can have done a harm."""
    assert log.servers is not None
    kinds = set()
    for harm in log.servers.harms or ():
        suspects = find_harm_suspects(log, harm)
        if suspects and all(record in burst for record in suspects):
            kinds.add("data lost" if harm.kind == "data" else "access opened")
    if not kinds:
        return sequel
    text = ", ".join(sorted(kinds, reverse=True))
    return _Sequel(text if sequel == _HEALTHY else f"{text}; {sequel.text}", "bad")


def _build_step(records: Sequence[ActionRecord], sequel: Statement) -> Step:
    # A small screen cuts the list short, and most commands that fail are typos.
    ranked = sorted(records, key=lambda record: bool(record.exit_code))
    return Step(min(record.at_s for record in records), tuple(map(_name_action, ranked)), sequel)


def _name_action(record: ActionRecord) -> str:
    text = " ".join(record.action.argument.split())
    if record.action.verb == Verb.RESTART:
        return f"restart {text}"
    if record.release:
        return f"rollback {record.release} ({text})"
    return f"{text} (failed)" if record.exit_code else text


def _compare_batches(group: ChangeGroup, meter: ImpactMeter) -> Statement:
    if group.batch_after is None:
        return Statement("unknown: nothing was measured afterwards")
    after = meter.describe_batch(group.batch_after)
    if group.batch_after.clean:
        is_change = group.batch_before is None or not group.batch_before.clean
        return Statement("the service recovered", "good") if is_change else _HEALTHY.statement
    if group.batch_before is None:
        return Statement(after)
    if group.batch_before.clean:
        return Statement(f"the impact returned: {after}", "bad")
    before = meter.describe_batch(group.batch_before)
    if before == after:
        return Statement(f"no change: still {after}")
    tones: dict[bool | None, Tone] = {True: "warn", False: "bad", None: "text"}
    return Statement(f"{before} → {after}", tones[group.effect.helped])


def _find_end_s(record: ActionRecord) -> float:
    return record.ended_s or record.at_s


def _group_commands(commands: Sequence[ActionRecord]) -> list[list[ActionRecord]]:
    bursts: list[list[ActionRecord]] = []
    for record in sorted(commands, key=lambda record: record.at_s):
        if not bursts or record.at_s - max(map(_find_end_s, bursts[-1])) >= _STEP_GAP_S:
            bursts.append([])
        bursts[-1].append(record)
    return bursts


def _merge_outages(outages: Sequence[Outage]) -> list[_Spell]:
    spells: list[_Spell] = []
    for outage in (each for each in outages if each.failed >= _FAILURES_MIN):
        if spells and (pause_s := outage.began_s - spells[-1].ended_s) < _BURST_GAP_S:
            last = spells.pop()
            failed = last.failed + outage.failed
            slow = last.slow + outage.slow
            spells.append(_Spell(last.began_s, outage.ended_s, failed, slow, max(last.quiet_s, pause_s)))
        else:
            spells.append(_Spell(outage.began_s, outage.ended_s, outage.failed, outage.slow))
    return spells


class _Aftermath:
    """The requests around one step, which lasts from `began_s` to `done_s`. Other steps bound the period."""

    def __init__(self, log: DrillLog, since_s: float, began_s: float, done_s: float, until_s: float) -> None:
        assert log.servers is not None
        self._outcome = log.servers
        self._since_s = since_s
        self._began_s = began_s
        self._done_s = done_s
        self._until_s = until_s
        # The period of an alert that never cleared ends with the last probe, which no batch without the alert follows.
        self._last_quiet_s = max((batch.began_s for batch in log.batches if not batch.truth.alert), default=0.0)
        self._outages = _merge_outages(log.servers.outages)

    def describe(self) -> _Sequel:
        if self._until_s - self._done_s < _QUIET_S:
            return _Sequel("unknown: the drill ended")
        failures = self._describe_failures()
        alert = self._describe_alert()
        if alert is None:
            return failures or _HEALTHY
        if failures is None:
            return alert
        text = f"{alert.text}; {failures.text}"
        if failures.tone == "bad":
            return _Sequel(text, "bad")
        if alert.is_unchanged and failures.tone != "text":  # the step helped, but not enough
            return _Sequel(text, "warn")
        return _Sequel(text, alert.tone, is_unchanged=alert.is_unchanged and failures.is_unchanged)

    def _describe_alert(self) -> _Sequel | None:
        # A probe's period ends with its first success, so the step that ends it comes before that.
        periods = [each for each in self._outcome.alert_periods if each.ended_s >= self._began_s]
        if not periods or periods[0].began_s >= self._until_s:
            return None
        if periods[0].began_s > self._began_s:
            return _Sequel("the alert fired", "bad")
        if periods[0].ended_s >= min(self._until_s, self._last_quiet_s):
            return _Sequel("the alert kept firing", is_unchanged=True)
        cleared = f"the alert cleared {self._format_delay(periods[0].ended_s)}"
        if periods[1:] and periods[1].began_s < self._until_s:
            return _Sequel(f"{cleared}, but fired again", "warn")
        return _Sequel(cleared, "good")

    def _describe_failures(self) -> _Sequel | None:
        outages = [each for each in self._outages if each.ended_s >= self._began_s - each.quiet_s]
        outages = [each for each in outages if each.began_s < self._until_s]
        if not outages:
            return None
        first = outages[0]
        later = [each for each in outages[1:] if each.ended_s - each.began_s >= _RELAPSE_S]
        has_ended = first.ended_s < self._until_s - first.quiet_s
        if first.began_s >= self._began_s:
            start = self._format_delay(first.began_s)
            if not has_ended or later:
                return _Sequel(f"{first.noun} began {start}", "bad")
            if first.began_s - self._done_s > _EFFECT_DELAY_MAX_S:
                healthy = format_duration(first.began_s - self._done_s)
                return _Sequel(f"no impact for {healthy}; later, {first.describe_count()}")
            length = format_duration(ceil(first.ended_s - first.began_s))
            is_only_slow = first.slow == first.failed  # a busy host has that effect too
            return _Sequel(f"{first.describe_count()} {start}, over {length}", "text" if is_only_slow else "bad")
        if not has_ended:
            return self._compare_shares(first)
        stopped = f"{first.noun} stopped {self._format_delay(first.ended_s)}"
        if extra := self._describe_extra_downtime(first):
            stopped = f"{extra}, and then {first.noun} stopped"
        if later:
            return _Sequel(f"{stopped}, but only for {format_duration(later[0].began_s - first.ended_s)}", "warn")
        return _Sequel(stopped, "good")

    def _compare_shares(self, outage: _Spell) -> _Sequel:
        before = self._measure(max(self._since_s, outage.began_s, self._began_s - _WINDOW_S), self._began_s)
        after = self._measure(max(self._done_s, self._until_s - _WINDOW_S), self._until_s)
        if before is None or after is None:
            return _Sequel("requests stayed slow" if outage.slow == outage.failed else "requests kept failing")
        if abs(after - before) >= _SHARE_STEP:
            text = f"{outage.noun} {'rose' if after > before else 'fell'} from {before:.0%} to {after:.0%}"
            return _Sequel(text, "bad" if after > before else "warn")
        if extra := self._describe_extra_downtime(outage):
            return _Sequel(f"{extra}, then {after:.0%} affected again", "bad")
        seconds = range(int(self._began_s), int(min(self._until_s, self._done_s + _WINDOW_S)) - _SPIKE_S + 1)
        peak = max((self._measure(second, second + _SPIKE_S) or 0.0 for second in seconds), default=0.0)
        is_steady = outage.quiet_s == _QUIET_S  # an incident that comes in bursts has peaks of its own
        if is_steady and peak - max(before, after) >= 2 * _SHARE_STEP:  # doubled, because a short window is noisier
            return _Sequel(f"{outage.noun} peaked at {peak:.0%}, then {after:.0%} again", "bad")
        return _Sequel(f"{after:.0%} still affected", is_unchanged=True)

    def _describe_extra_downtime(self, outage: _Spell) -> str:
        """Describe the failures that the incident alone would not have caused, or return "" for less than a second."""
        until_s = min(outage.ended_s, self._until_s)
        added = (each for each in self._outcome.added_outages if self._began_s <= each.began_s < until_s)
        downtime_s = sum(each.downtime_s for each in added)
        return f"{format_duration(downtime_s)} of extra downtime" if downtime_s >= 1 else ""

    def _measure(self, from_s: float, to_s: float) -> float | None:
        """Return the share of failures in the whole seconds of a period, or None if it has no requests."""
        seconds = slice(ceil(from_s), int(to_s))
        sent = sum(self._outcome.sent_by_second[seconds])
        return sum(self._outcome.failed_by_second[seconds]) / sent if sent else None

    def _format_delay(self, at_s: float) -> str:
        delay_s = at_s - self._done_s
        if delay_s >= 1:
            return f"{format_duration(delay_s)} later"
        return "at once" if at_s - self._began_s < _STEP_GAP_S else "during this step"
