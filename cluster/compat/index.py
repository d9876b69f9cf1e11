"""Maps renamed class attributes and keyword arguments to their current names, for backward compatibility.

Generated from `cluster.compat.table` by `python -m cluster.compat`. Do not edit.
"""

from typing import Final

# Module -> "Class.old_attribute" -> current attribute.
MEMBERS: Final[dict[str, dict[str, str]]] = {
    "cluster.backends.redis.client": {
        "RedisClient.follow": "replicate_from",
        "RedisClient.left_ms": "ttl_ms",
        "RedisClient.primary": "is_primary",
    },
    "cluster.check.once": {
        "OnceCount.strange": "unexpected",
    },
    "cluster.commands.verbs.network": {
        "LinkCommand.which": "links_text",
    },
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
    "cluster.telemetry.exits": {
        "UnexpectedExit.by_itself": "crashed",
        "UnexpectedExit.how": "description",
        "UnexpectedExit.last_words": "log_tail",
    },
    "cluster.telemetry.node_events": {
        "NodeWarning.what": "message",
        "RoleReported.why": "reason",
        "RumourLearned.teller": "sender",
    },
    "cluster.telemetry.supervisor_events": {
        "AttachmentChanged.seat": "client_name",
        "CheckStatusChanged.light": "check_name",
        "CommandDone.seat": "client_name",
        "FaultBegan.asked": "requested_text",
        "FaultEnded.why": "reason",
        "LabClosed.why": "reason",
        "LabOpened.mistakes": "injected_bugs",
        "ProcessChanged.why": "reason",
    },
    "cluster.telemetry.view": {
        "ClusterView.heard_us": "latest_event_us",
        "ClusterView.lights": "checks",
        "ClusterView.reigns": "leader_terms",
        "ClusterView.seats": "clients",
        "ClusterView.stood_us": "freeze_duration_us",
        "ClusterView.until": "freeze_condition",
        "ClusterView.waiting": "commit_progress",
        "LeaderTerm.why": "reason",
        "NodeView.complaints": "warning_count",
        "NodeView.last_complaint": "last_warning",
        "NodeView.why": "reason",
        "PastFault.why": "reason",
        "VerdictView.late_us": "detection_us",
    },
    "scenarios.catalog.listing": {
        "CatalogEntry.card": "spec",
        "CatalogEntry.wrong": "error",
    },
    "scenarios.catalog.loading": {
        "Incident.card": "spec",
        "Incident.play": "workload_module",
    },
    "scenarios.election.election_storm.kvwriter": {
        "Writer.work": "run",
    },
    "scenarios.election.lock_leak_crash.holds": {
        "Holds.beat": "renew_lease",
        "Holds.drop": "release",
        "Holds.held": "held_units",
        "Holds.lives": "has_lease",
        "Holds.take": "acquire",
    },
    "scenarios.kit.idempotency": {
        "SqlStore.keep_within": "keep_in_transaction",
    },
    "scenarios.kit.ledger_outbox": {
        "Entry.tell": "append_to",
    },
    "scenarios.kit.process": {
        "Process.for_ever": "serve_forever",
        "Process.go": "wait_for_start",
        "Process.obey_keyboard": "on_typed_text",
        "Process.obey_route": "on_link_rules",
        "Process.ready": "report_ready",
        "Process.say": "send_to_runner",
        "Process.skew": "set_skew",
        "Process.socket_of": "socket_path",
        "Process.toggle": "setting",
        "Process.turn": "change_setting",
        "Process.work": "work_dir",
    },
    "scenarios.kit.rpc": {
        "RpcClient.insist": "call_until_answered",
    },
    "scenarios.kit.store": {
        "RingStoreClient.answering": "responsive_nodes",
        "RingStoreClient.owner": "primary_replica",
        "RingStoreClient.stamp": "next_timestamp",
        "RingStoreClient.stamps": "timestamps",
    },
    "scenarios.metamorphic": {
        "MetamorphicCase.min_v": "min_violations",
    },
    "scenarios.records.oracle_result": {
        "OracleResult.cured": "fixed",
    },
    "scenarios.records.outcome": {
        "AlertFired.says": "message",
        "Outcome.by_hand": "manual_action_log",
        "Outcome.toggles": "settings",
        "Outcome.unwritten": "write_error",
        "Outcome.why": "error",
        "UnexpectedExit.last_words": "last_output",
    },
    "scenarios.records.queries": {
        "IntentOutcomes.refused": "rejected",
        "IntentOutcomes.told": "succeeded",
    },
    "scenarios.records.reader": {
        "Records.all_done": "all_clients_finished",
        "Records.births": "start_times_ns",
        "Records.by_hand": "manual_action_log",
        "Records.deaths": "exit_times_ns",
        "Records.faults": "fault_log",
        "Records.last_words": "last_event_before_kill",
        "Records.ledgers": "ledger_names",
        "Records.lives": "is_alive_at",
        "Records.said": "process_records",
        "Records.stranded": "unacknowledged_before_exit",
        "Records.supervisor": "supervisor_log",
        "Records.truth": "generated_input",
        "Records.worked_ns": "workload_span_ns",
        "Records.writers": "processes_with_records",
        "RunParams.toggles": "settings",
    },
    "scenarios.spec.alerts": {
        "Alert.measure": "expression",
        "Alert.say": "message",
    },
    "scenarios.spec.backends": {
        "Backend.own_only": "builtin_only",
        "Backend.restarts_ms": "restart_delays_ms",
    },
    "scenarios.spec.demo": {
        "Caption.says": "text",
        "DemoSpec.say": "captions",
    },
    "scenarios.spec.drill": {
        "DrillSpec.alert": "alert_rules",
        "DrillSpec.alerts": "alert_descriptions",
        "DrillSpec.before": "baseline_variant",
        "DrillSpec.diagnosis": "diagnoses",
        "DrillSpec.harmful": "harmful_actions",
        "DrillSpec.par_detect_s": "target_detect_s",
        "DrillSpec.par_recover_s": "target_recover_s",
        "DrillSpec.relieving": "mitigating_actions",
        "DrillSpec.right_actions": "fixing_actions",
        "DrillSpec.shown_by": "evidence_logs",
        "DrillSpec.telltale": "key_evidence",
        "ServedMetric.cured": "fixed",
        "ServedMetric.measure": "expression",
    },
    "scenarios.spec.expressions": {
        "Term.verb": "function",
    },
    "scenarios.spec.matrix": {
        "MatrixSpec.figures": "metrics",
        "MatrixSpec.says": "caption",
        "MatrixSpec.star": "footnote",
    },
    "scenarios.spec.model": {
        "Conflict.toggles": "settings",
        "IncidentSpec.backend": "backends",
        "IncidentSpec.conflict": "conflicts",
        "IncidentSpec.erratum": "errata",
        "IncidentSpec.fault": "faults",
        "IncidentSpec.link": "links",
        "IncidentSpec.observable": "observables",
        "IncidentSpec.proc": "processes",
        "IncidentSpec.seed": "report",
        "IncidentSpec.toggle": "settings",
        "OriginalReport.canonical": "fixes",
        "ScenarioInfo.alone": "must_run_alone",
        "ScenarioInfo.usual_s": "typical_durations_s",
        "SettingSpec.canonical": "fixed",
        "SettingSpec.cures": "fixes",
        "SettingSpec.hot": "is_live",
        "SettingSpec.late": "live_caveat",
        "SettingSpec.refused": "unsupported",
        "SettingSpec.staged": "configures_failure",
        "VerdictRule.at_least": "min_violations",
        "VerdictRule.bad": "violation_rule",
    },
    "scenarios.spec.processes": {
        "ProcessSpec.calm": "baseline_args",
    },
    "scenarios.spec.sources": {
        "Source.is_of": "matches_file",
    },
    "scenarios.spec.view": {
        "ColumnStage.says": "text",
    },
    "scenarios.suppression.outbox_double_publish.outbox": {
        "Outbox.ledger": "open_ledger",
        "Outbox.mark": "mark_published",
        "Outbox.pending": "unpublished_rows",
    },
    "scenarios.suppression.outbox_double_publish.stockkeeper": {
        "Stock.take": "apply_event",
    },
    "scenarios.transactions._2pc_in_doubt.bank_database": {
        "BankDatabase.entries": "read_log",
        "BankDatabase.gave_up": "log_lock_timeout",
        "BankDatabase.holder": "lock_holder",
        "BankDatabase.in_doubt": "in_doubt_parts",
        "BankDatabase.move": "transfer_locally",
        "BankDatabase.refuse": "vote_no",
        "BankDatabase.state": "transfer_state",
        "BankDatabase.step": "apply_saga_step",
        "BankDatabase.taken": "was_step_applied",
    },
    "scenarios.transactions._2pc_in_doubt.leadership": {
        "LeaseLeadership.turn": "try_acquire_or_renew",
    },
    "scenarios.transactions.saga_no_compensation.bookings": {
        "Bookings.ledger": "open_ledger",
        "Bookings.refused": "rejected_count",
        "Bookings.taken": "booked_count",
    },
    "scenarios.transactions.saga_no_compensation.saga": {
        "Saga.at": "completed_steps",
    },
    "scenarios.watch.run_view": {
        "Cell.known": "seen_values",
        "ObservedFault.landed_ns": "started_ns",
        "ObservedFault.who": "affected",
        "ObservedProcess.between": "link_ends",
        "ObservedProcess.lives": "start_count",
        "ObservedProcess.status": "exit_status",
        "RunView.answer": "last_response",
        "RunView.asked": "open_requests",
        "RunView.asks": "pending_faults",
        "RunView.beats": "timeline_slots",
        "RunView.before": "previous_values",
        "RunView.behind": "unsent_bytes",
        "RunView.closes": "window_closes_ns",
        "RunView.counts": "record_counts",
        "RunView.firsts": "first_record_ns",
        "RunView.lost": "lost_reason",
        "RunView.marks": "trace_events",
        "RunView.opened": "description",
        "RunView.opens": "window_opens_ns",
        "RunView.over": "is_over",
        "RunView.ran_out": "timed_out",
        "RunView.rows_left_out": "omitted_rows",
        "RunView.stood_ns": "frozen_ns",
        "RunView.struck": "bad_in_both",
        "RunView.toggles": "settings",
        "RunView.went_ns": "workload_start_ns",
        "RunView.worked_s": "workload_elapsed_s",
    },
    "tui.shell.screen": {
        "ModeScreen.PULSE": "SUMMARY",
    },
    "tui.state": {
        "Prompt.at": "caret_index",
        "Prompt.recalled": "history_offset",
        "Prompt.verb": "kind",
        "UiState.lab": "has_lab",
        "UiState.last": "status",
        "UiState.newcomer": "is_new_user",
        "UiState.past": "history",
    },
}

# Module -> function or method -> old keyword -> current keyword.
KEYWORDS: Final[dict[str, dict[str, dict[str, str]]]] = {
    "scenarios.election.lock_leak_crash.holds": {
        "Holds.has_lease": {"life": "worker_id"},
        "Holds.renew_lease": {"life": "worker_id"},
    },
    "scenarios.election.lock_leak_crash.reaper": {
        "Reaper.__init__": {"life": "worker_id", "alive_ms": "lease_ms"},
    },
    "scenarios.kit.bus": {
        "open_bus": {"acks_itself": "auto_ack"},
    },
    "scenarios.kit.failpoint": {
        "Failpoints.__init__": {"tell": "trace", "say": "notify_runner", "act": "raise_signal"},
        "Failpoints.arm": {"order": "request"},
    },
    "scenarios.kit.idempotency": {
        "IdempotencyGuard.__init__": {"within": "store_in_transaction", "compares": "compares_fingerprints"},
    },
    "scenarios.kit.kv": {
        "open_kv": {"first": "first_server", "known": "known_servers"},
    },
    "scenarios.kit.mqtt_bus": {
        "MqttBus.__init__": {"acks_itself": "auto_ack"},
    },
    "scenarios.kit.process": {
        "Process.__init__": {"line": "connection"},
        "Process.change_setting": {"toggle": "name"},
        "Process.send_to_runner": {"word": "message"},
        "Process.setting": {"otherwise": "default"},
    },
    "scenarios.kit.redis_bus": {
        "StreamBus.__init__": {"acks_itself": "auto_ack"},
    },
    "scenarios.kit.sketch.hyperloglog": {
        "merge_sketches": {"ask_seeds": "check_seeds"},
    },
    "scenarios.kit.store": {
        "RingStoreClient.__init__": {"factor": "replication_factor"},
        "RingStoreClient.write": {"over": "read_timestamps"},
    },
    "scenarios.kit.traffic": {
        "Traffic.send_steadily": {"parts": "pipelines", "lasts_ms": "duration_ms"},
    },
    "scenarios.transactions._2pc_in_doubt.leadership": {
        "LeaseLeadership.__init__": {"tell": "on_elected"},
    },
}
