"""Starts and ends the network faults of an incident run, such as partitions, latency and message loss.

All current faults on a link combine into one `LinkRule`. The rule is enforced by the link's *injector*: its proxy, or,
within a cluster that faultline implements itself, the servers at its ends.

When a fault starts or ends, `LinkFaults` sends a new version of the rules to the affected injectors. It logs the start
or end once they have all acknowledged that version.
"""

import sys
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import NamedTuple, Protocol

from scenarios.faults.log import CallLater, FaultLog
from scenarios.faults.steps import FaultStep
from scenarios.record_writer import now_ns
from scenarios.spec.faults import RESPONSE_FAULTS
from scenarios.spec.link_rules import ActiveNetworkFault, LinkRule, ResponseFault, rules_by_link
from scenarios.spec.link_targets import DirectedLink


class LinkInjector(Protocol):
    """Enforces rules on links. The newest version wins.

    An injector acknowledges each version by calling `on_rules_applied` on the run's fault scheduler, `Timeline`.
    """

    @property
    def name(self) -> str: ...

    @property
    def links(self) -> frozenset[DirectedLink]:
        """The links that this injector controls."""

    @property
    def reports_traffic(self) -> bool:
        """Whether it reports to `LinkFaults.on_link_used`."""

    def apply(self, version: int, rules: Mapping[DirectedLink, LinkRule]) -> None:
        """Replace all rules. `rules` covers only this injector's links; a link without a rule is healthy."""


class _IdleFault(NamedTuple):
    """A fault that has met no traffic so far. It is in force under these `versions` of the rules."""

    links: frozenset[DirectedLink]
    versions: range


class LinkFaults:
    """Tracks the active link faults of a run and keeps all injectors up to date."""

    def __init__(self, log: FaultLog, injectors: Iterable[LinkInjector], call_later: CallLater) -> None:
        self._log = log
        self._injectors = tuple(injectors)
        self._call_later = call_later
        self._active: dict[FaultStep, ActiveNetworkFault] = {}
        self._resets: Counter[DirectedLink] = Counter()
        self._version = 0
        self._idle: dict[FaultStep, _IdleFault] = {}
        # Injector -> (rules version, step, whether that version starts or ends the step).
        self._unconfirmed: dict[str, list[tuple[int, FaultStep, bool]]] = {}

    @property
    def links(self) -> frozenset[DirectedLink]:
        """Every link that supports faults."""
        return frozenset(link for injector in self._injectors for link in injector.links)

    @property
    def rules(self) -> dict[DirectedLink, LinkRule]:
        """The current rule of each faulty link."""
        return rules_by_link(self._active.values(), self._resets)

    def resend_rules(self, process: str) -> None:
        """Resend the current rules to `process` after it has restarted. Do nothing if it is not an injector."""
        for injector in self._injectors:
            if injector.name == process and self._version:
                injector.apply(self._version, self._rules_for_injector(injector))

    def _rules_for_injector(self, injector: LinkInjector) -> dict[DirectedLink, LinkRule]:
        return {link: rule for link, rule in self.rules.items() if link in injector.links}

    def begin(self, step: FaultStep, links: frozenset[DirectedLink]) -> None:
        """Start a fault on `links`, and send the new rules to the affected injectors."""
        if step.fault.do == "reset":
            self._resets.update(links)
        if step.has_end:
            self._active[step] = _build_active_fault(step, links)
        injectors = [injector for injector in self._injectors if injector.links & links]
        self._log.begin(step, [injector.name for injector in injectors])
        if injectors and all(injector.reports_traffic for injector in injectors):
            first = self._version + 1
            self._idle[step] = _IdleFault(links, range(first, sys.maxsize if step.has_end else first + 1))
        self._send_rules(step, links, is_start=True)

    def on_link_used(self, version: int, link: DirectedLink) -> None:
        """Handle a proxy's report of traffic, which can arrive after the fault has ended."""
        for step, fault in list(self._idle.items()):
            if link in fault.links and version in fault.versions:
                del self._idle[step]

    def is_idle(self, step: FaultStep) -> bool:
        """Return whether a fault has started in its proxies, and met no traffic there."""
        return step in self._idle

    def _send_rules(self, step: FaultStep, links: frozenset[DirectedLink], *, is_start: bool) -> None:
        self._version += 1
        affected = [injector for injector in self._injectors if injector.links & links]
        if not affected:
            # No acknowledgement is needed. Log the step anyway, so that the fault log is the same when a run's settings
            # leave a link unused.
            self._record_confirmation(step, "", now_ns() // 1_000, is_start=is_start)
        for injector in affected:
            self._unconfirmed.setdefault(injector.name, []).append((self._version, step, is_start))
            injector.apply(self._version, self._rules_for_injector(injector))

    def on_rules_applied(self, injector: str, version: int, at_us: int) -> None:
        """Handle an injector's acknowledgement of all rule versions up to `version`."""
        pending = self._unconfirmed.get(injector, [])
        self._unconfirmed[injector] = [entry for entry in pending if entry[0] > version]
        for _, step, starts in (entry for entry in pending if entry[0] <= version):
            self._record_confirmation(step, injector, at_us, is_start=starts)

    def _record_confirmation(self, step: FaultStep, injector: str, at_us: int, *, is_start: bool) -> None:
        """Log an injector's acknowledgement. Once a timed fault has started on all injectors, schedule its end."""
        if not is_start:
            self._log.confirm_end(step, injector, at_us)
        elif self._log.confirm_start(step, injector, at_us) and step.undone_after_ms is not None:
            self._call_later(step.undone_after_ms, lambda: self._expire(step))

    def _expire(self, step: FaultStep) -> None:
        """End a fault whose duration has elapsed."""
        self.end(step)

    def end(self, step: FaultStep) -> bool:
        """End a fault. Return False if it had already ended."""
        active = self._active.pop(step, None)
        if active is not None:
            self._send_rules(step, active.links, is_start=False)
            if idle := self._idle.get(step):
                self._idle[step] = idle._replace(versions=range(idle.versions.start, self._version))
        return active is not None


def _build_active_fault(step: FaultStep, links: frozenset[DirectedLink]) -> ActiveNetworkFault:
    fault = step.fault
    response_fault = None
    if fault.do in RESPONSE_FAULTS:
        hold_ms = step.duration_ms if fault.do == "hold_response" else None
        response_fault = ResponseFault(
            step.index,
            next(iter(fault.where), ""),
            fault.where_values,
            fault.times_per_value,
            fault.method,
            hold_ms,
        )
    return ActiveNetworkFault(step.index, fault.do, links, step.delay_ms, step.jitter_ms, fault.percent, response_fault)
