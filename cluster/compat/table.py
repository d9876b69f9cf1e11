"""The compatibility table: every Python name of an earlier release that has since moved or changed.

A target may itself be an old name, so a later move adds a line and leaves the existing lines alone. After a change to `MEMBERS` or
`CALLS`, or a move of a class or function that they mention, run `python -m cluster.compat`. See "Python names" in docs/formats.md.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple


class Call(NamedTuple):
    """How calls written for an earlier release differ from current ones.

    `keywords`: old keyword -> current keyword.
    `positional`: the old positional parameters in order, separated by spaces, if the order has changed.
    `defaults`: values for required parameters that old callers do not pass.
    """

    keywords: Mapping[str, str] = {}
    positional: str | None = None
    defaults: Mapping[str, object] = {}


# Old module or package -> new one. A package's entry covers the modules in it.
MODULES: Final[dict[str, str]] = {
    "cluster.commands.canonical": "cluster.commands",
    "cluster.commands.meaning": "cluster.commands",
    "cluster.telemetry.session": "cluster.session.protocol",
    "scenarios.kit.agent": "scenarios.transactions.saga_no_compensation.agent",
    "scenarios.kit.bank": "scenarios.transactions._2pc_in_doubt.bank",
    "scenarios.kit.bankbook": "scenarios.transactions._2pc_in_doubt.bankbook",
    "scenarios.kit.bookings": "scenarios.transactions.saga_no_compensation.bookings",
    "scenarios.kit.coordinator": "scenarios.transactions._2pc_in_doubt.coordinator",
    "scenarios.kit.crawler": "scenarios.suppression.bloom_skips_urls.crawler",
    "scenarios.kit.decisions": "scenarios.transactions._2pc_in_doubt.decisions",
    "scenarios.kit.downstream": "scenarios.aggregation.rate_limit_bypass.downstream",
    "scenarios.kit.duty": "scenarios.election.split_brain_scheduler.duty",
    "scenarios.kit.flight": "scenarios.transactions.saga_no_compensation.flight",
    "scenarios.kit.fraud": "scenarios.election.stale_lock_holder.fraud",
    "scenarios.kit.holds": "scenarios.election.lock_leak_crash.holds",
    "scenarios.kit.hotel": "scenarios.transactions.saga_no_compensation.hotel",
    "scenarios.kit.inventory": "scenarios.election.lock_leak_crash.inventory",
    "scenarios.kit.journey": "scenarios.transactions.saga_no_compensation.journey",
    "scenarios.kit.kv_lock": "cluster.backends.etcd.lock",
    "scenarios.kit.kvwriter": "scenarios.election.election_storm.kvwriter",
    "scenarios.kit.leadership": "scenarios.transactions._2pc_in_doubt.leadership",
    "scenarios.kit.locks": "scenarios.election.stale_lock_holder.locks",
    "scenarios.kit.mailer": "scenarios.election.split_brain_scheduler.mailer",
    "scenarios.kit.orders": "scenarios.suppression.outbox_double_publish.orders",
    "scenarios.kit.outbox": "scenarios.suppression.outbox_double_publish.outbox",
    "scenarios.kit.pages": "scenarios.suppression.bloom_skips_urls.pages",
    "scenarios.kit.payer": "scenarios.transactions._2pc_in_doubt.payer",
    "scenarios.kit.payworker": "scenarios.election.stale_lock_holder.payworker",
    "scenarios.kit.promoter": "scenarios.election.split_brain_scheduler.promoter",
    "scenarios.kit.reaper": "scenarios.election.lock_leak_crash.reaper",
    "scenarios.kit.redis_duty": "scenarios.election.split_brain_scheduler.redis_duty",
    "scenarios.kit.redlock": "scenarios.election.stale_lock_holder.redlock",
    "scenarios.kit.relay": "scenarios.suppression.outbox_double_publish.relay",
    "scenarios.kit.reserver": "scenarios.election.lock_leak_crash.reserver",
    "scenarios.kit.saga": "scenarios.transactions.saga_no_compensation.saga",
    "scenarios.kit.saga_log": "scenarios.transactions.saga_no_compensation.saga_log",
    "scenarios.kit.sagad": "scenarios.transactions.saga_no_compensation.sagad",
    "scenarios.kit.scheduler": "scenarios.election.split_brain_scheduler.scheduler",
    "scenarios.kit.seenset": "scenarios.suppression.bloom_skips_urls.seenset",
    "scenarios.kit.shop": "scenarios.suppression.outbox_double_publish.shop",
    "scenarios.kit.shopper": "scenarios.election.lock_leak_crash.shopper",
    "scenarios.kit.site": "scenarios.suppression.bloom_skips_urls.site",
    "scenarios.kit.stockkeeper": "scenarios.suppression.outbox_double_publish.stockkeeper",
    "scenarios.kit.timeserver": "scenarios.convergence.lww_lost_update.timeserver",
    "scenarios.kit.transfer_saga": "scenarios.transactions._2pc_in_doubt.transfer_saga",
    "scenarios.kit.two_phase": "scenarios.transactions._2pc_in_doubt.two_phase",
    "scenarios.kit.undoer": "scenarios.transactions.saga_no_compensation.undoer",
    "scenarios.kit.urlfilter": "scenarios.suppression.bloom_skips_urls.urlfilter",
    "scenarios.viewing": "scenarios.card.view",
    "tui.screens": "tui.modes.lab.screens",
    "tui.screens.lab": "tui.modes.lab.screens.base",
    "tui.screens.painting": "tui.shell.painter",
}

# "module:old name" -> the new name in the same module (or where that module went), or "module:name".
NAMES: Final[dict[str, str]] = {
    "cluster.check.formats.entry:Entry": "HistoryEntry",
    "cluster.check.judge:Finding": "KeyViolation",
    "cluster.check.judge:Quick": "cluster.compat_adapters:Quick",
    "cluster.check.operations:gathered": "operations_of_entries",
    "cluster.commands:canonical": "cluster.compat_adapters:canonical",
    "cluster.commands:pairs_of": "cluster.compat_adapters:pairs_of",
    "cluster.commands:resolved": "cluster.compat_adapters:resolved",
    "cluster.commands:targets_of": "cluster.compat_adapters:targets_of",
    "cluster.commands:verb_of": "cluster.compat_adapters:verb_of",
    "cluster.commands.model:LinkCommand": "cluster.commands.verbs.network:LinkCommand",
    "scenarios.kit.bus:decode": "scenarios.kit.delivery:decode",
    "scenarios.kit.bus:encode": "scenarios.kit.delivery:encode",
    "scenarios.kit.idempotency:Answered": "StatusAndBody",
    "scenarios.kit.idempotency:Keep": "StoreResult",
    "scenarios.kit.idempotency:Kept": "StoredResult",
    "scenarios.kit.idempotency:Once": "IdempotencyGuard",
    "scenarios.kit.idempotency:Taken": "KeyAlreadyUsed",
    "scenarios.kit.on_redis:OnRedis": "OwnedRedisKeys",
    "scenarios.kit.payd:ABOUT": "REQUEST_METADATA",
    "scenarios.kit.requester:PATIENCE": "ATTEMPTS_MAX",
    "scenarios.kit.sketch.bloom:Seen": "SeenFilter",
    "scenarios.viewing:meant": "meets_conditions",
    "scenarios.viewing:shown": "read_measure",
    "scenarios.viewing:takes_back": "takes_value_back",
    "scenarios.viewing:tells": "concerns_file",
}

# "module:Class.old member" -> the new member, or "module:name" of a function or property that implements the old one.
MEMBERS: Final[dict[str, str]] = {
    "cluster.core.raft.machine:Raft.against": "cluster.compat_adapters:raft_against",
    "cluster.core.raft.machine:Raft.transfer_target": "cluster.compat_adapters:raft_transfer_target",
    "scenarios.kit.calls:Caller.insist": "call_until_answered",
}

# "module:function", "module:Class" or "module:Class.method", as released -> how its parameters have changed.
CALLS: Final[dict[str, Call]] = {
    "scenarios.kit.process:Process": Call(keywords={"line": "connection"}),
    "scenarios.kit.redis_duty:RedisDuty": Call(defaults={"name": "duty"}),
    "scenarios.viewing:Column": Call(positional="title of show where row until bad good"),
    "scenarios.viewing:View": Call(positional="title rows workload column counter"),
}
