"""Decides when the batches of a drill start and end.

At the *fixed* pace, a batch starts at every interval, such as 20 s. Scripts depend on that. The *responsive* pace drops
the time in which the trainee could only wait:

- An incident's service is idle between batches. That gap is skipped whenever the next result is awaited.
- The lab and real servers have steady traffic. A failing batch ends when the failures do, and two short batches then
  confirm the recovery. For example, if the last request fails at 0:47, batches end at 0:50, 0:55 and 1:00.

Impact is scored per batch, so a short batch with failures would understate it. A confirming batch in which anything
fails therefore runs to its full length.

Invariant: only a batch's start and end depend on the pace, never the way in which it is judged.
"""

import asyncio
from collections.abc import Callable
from math import inf

from scenarios.drill.engine.journal import Journal
from scenarios.drill.model.action_records import last_action
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.plan import Batch

SHORT_BASELINE_S = 6.0  # twice the window over which the alerts measure throughput
SHORT_BATCH_S = 5.0  # two of them outlast the relapses from the shipped jobs, which run at least every 5 s
POLL_INTERVAL_S = 0.1


class Pace:
    """The timing rules of one drill.

    Attributes:
        short_baseline_batch_s: The length of a baseline batch if the baseline is shortened, and otherwise 0.
        quiet_s: With steady traffic, the failures have stopped after this long without one. 0 in an incident drill.
        needs_full_batches: Whether the cause can stay hidden for longer than two short batches.
        typical_workload_s: How long the workload of an incident's healthy batch usually takes; 0 if that is not known.
    """

    def __init__(
        self,
        journal: Journal,
        *,
        is_responsive: bool = False,
        short_baseline_batch_s: float = 0.0,
        quiet_s: float = 0.0,
        needs_full_batches: bool = False,
        typical_workload_s: float = 0.0,
    ) -> None:
        self._journal = journal
        self.is_responsive = is_responsive
        self.short_baseline_batch_s = short_baseline_batch_s
        self.quiet_s = quiet_s
        self.needs_full_batches = needs_full_batches
        self.typical_workload_s = typical_workload_s

    @property
    def has_steady_traffic(self) -> bool:
        return self.quiet_s > 0

    @property
    def has_batch_failures(self) -> bool:
        """Whether anything has failed during the latest batch."""
        return self._journal.failed_s >= self._journal.batch_offset_s

    @property
    def is_quiet(self) -> bool:
        """Whether the failures have stopped, for now."""
        return self._journal.now_s() - self._journal.failed_s >= self.quiet_s

    # ---- between batches

    def skips_gap(self) -> bool:
        """Return whether the next batch starts now, instead of at the next interval."""
        journal = self._journal
        if not journal.batches[-1].affected:
            return self.is_responsive or bool(self.short_baseline_batch_s)
        if not self.is_responsive:
            return False
        if self.has_steady_traffic or not journal.valid_affected_batches:
            return True
        last = journal.valid_affected_batches[-1]  # a later batch without a valid result has settled nothing
        awaits_confirmation = last.clean and not journal.recovered
        return awaits_confirmation or journal.changed_s >= last.began_s

    def may_drop_batch(self) -> bool:
        """Return whether the running batch adds nothing to a confirmed recovery, so that the drill can end now."""
        journal = self._journal
        if not self.is_responsive or not journal.recovered or journal.current_batch is None:
            return False
        # The last completed batch says little about a change that was made while it ran.
        if self.has_batch_failures or journal.changed_s >= journal.valid_affected_batches[-1].began_s:
            return False
        own_lines = f"{journal.current_batch.number}:"  # a pin is scored by the result of its batch
        pins = (record.action for record in journal.actions if record.action.verb == Verb.PIN)
        return not any(pin.argument.startswith(own_lines) for pin in pins)

    # ---- during a batch of steady traffic

    async def wait_for_batch_end(
        self, batch: Batch, started_s: float, length_s: float, is_clean: Callable[[], bool]
    ) -> None:
        """Wait at the responsive pace, for at most `length_s` from `started_s`. `is_clean` judges the batch so far."""
        journal = self._journal
        was_paged = bool(journal.alerts) and journal.alerts[0].at_s < started_s
        is_confirming = was_paged and self.is_quiet and not journal.recovered
        may_be_short = not self.needs_full_batches
        while (now_s := journal.now_s()) < started_s + length_s:
            if not batch.affected:
                if now_s >= started_s + self.short_baseline_batch_s and is_clean():
                    return
            elif not journal.alerts or (is_confirming and self.has_batch_failures):
                pass  # it runs to its full length
            elif self._has_outage_ended() and not is_clean():
                return
            elif may_be_short and now_s >= self._find_short_end_s(started_s):
                if is_clean():
                    return
                may_be_short = False  # with further tries, noise would let a low throughput pass
            await asyncio.sleep(POLL_INTERVAL_S)

    def _has_outage_ended(self) -> bool:
        journal = self._journal
        # After a recovery, failures too few for an alert may be within the objective of a full batch.
        is_outage = not journal.recovered or journal.alerts[-1].at_s >= journal.batch_offset_s
        return is_outage and self.has_batch_failures and self.is_quiet

    def _find_short_end_s(self, started_s: float) -> float:
        journal = self._journal
        healthy_from_s = max(started_s, journal.failed_s)
        if not journal.recovered:
            return healthy_from_s + SHORT_BATCH_S
        resolve = last_action(journal.actions, Verb.RESOLVE)
        if resolve is None or resolve.at_s < journal.batch_offset_s:
            return inf  # no result is awaited
        return max(healthy_from_s, journal.changed_s) + SHORT_BATCH_S
