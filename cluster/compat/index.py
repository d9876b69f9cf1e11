"""Old members and keywords, by the module that defines their class or function.

Generated from `cluster.compat.table` by `python -m cluster.compat`. Do not edit.
"""

from typing import Final

MEMBERS: Final[dict[str, dict[str, str]]] = {
    "cluster.core.detect.detector": {
        "FailureDetector.beliefs": "assessments",
        "FailureDetector.froze": "record_local_pause",
        "FailureDetector.heard": "record_heartbeat",
    },
    "cluster.core.gossip.machine": {
        "Gossip.introduce": "add_peers",
        "Gossip.others": "peer_states",
    },
    "cluster.core.raft.machine": {
        "Raft.against": "cluster.compat_adapters:raft_against",
        "Raft.transfer_target": "cluster.compat_adapters:raft_transfer_target",
    },
    "cluster.telemetry.view": {
        "ClusterView.heard_us": "latest_event_us",
    },
    "scenarios.election.election_storm.kvwriter": {
        "Writer.work": "run",
    },
    "scenarios.election.lock_leak_crash.holds": {
        "Holds.beat": "renew_lease",
        "Holds.held": "held_units",
        "Holds.lives": "has_lease",
    },
    "scenarios.kit.rpc": {
        "Caller.insist": "call_until_answered",
    },
    "scenarios.kit.ledger_outbox": {
        "Entry.tell": "append_to",
    },
    "scenarios.transactions._2pc_in_doubt.bank_database": {
        "BankDatabase.gave_up": "log_lock_timeout",
    },
    "scenarios.transactions._2pc_in_doubt.leadership": {
        "LeaseLeadership.turn": "try_acquire_or_renew",
    },
    "scenarios.watch.run_view": {
        "RunView.ran_out": "timed_out",
        "RunView.worked_s": "workload_elapsed_s",
    },
}

KEYWORDS: Final[dict[str, dict[str, dict[str, str]]]] = {
    "scenarios.kit.process": {
        "Process.__init__": {"line": "connection"},
    },
}
