"""For each injectable bug, a simulated run in which a check catches it.

A seed can stop exposing its bug when the simulator's revision changes. A test runs every command.
"""

from typing import Final

_OPTIONS_BY_BUG: Final = {
    "ack_before_fsync": "--faults crash,disk --seeds 0..0",
    "append_without_prev_check": "--faults loss,reorder --seeds 0..0",
    "apply_before_commit": "--faults none --seeds 0..0",
    "check_quorum": "--faults partition --seeds 0..0",
    "commit_old_terms_by_counting": "--nodes 3 --script - --seeds 0..0",
    "count_stale_heartbeats": "--seeds 1..1",
    "credit_acks_to_wrong_follower": "--faults crash,partition --seeds 3..3",
    "forget_vote_on_restart": "--faults crash --seeds 0..0",
    "ignore_local_pause": "--faults pause --seeds 0..0",
    "lease_outlives_election": "--faults latency --seeds 47..47",
    "overlapping_changes": "--faults membership --seeds 0..0",
    "pre_vote": "--faults none --seeds 0..0",
    "purge_tombstones_early": "--faults partition --seeds 0..0",
    "retry_without_session": "--faults crash,partition --seeds 0..0",
    "reuse_generation": "--faults crash --seeds 0..0",
    "serve_reads_locally": "--faults partition,pause --seeds 6..6",
}
_SCRIPT_BY_BUG: Final = {
    # Figure 8 needs leaders that are deposed before they write an entry, which random faults hardly ever produce.
    "commit_old_terms_by_counting": r"at 0 workload 2\nat 1 every 300ms isolate leader for 500ms\nat 20 heal\n",
}


def format_exposing_command(bug: str) -> str:
    command = f"faultline sim --break {bug} {_OPTIONS_BY_BUG[bug]}"
    if bug in _SCRIPT_BY_BUG:
        return f"printf '{_SCRIPT_BY_BUG[bug]}' | {command}"
    return command
