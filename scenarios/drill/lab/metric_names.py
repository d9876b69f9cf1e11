"""The names of the metrics that a lab drill samples. Each is also the `kind` of the log lines that report it."""

REPLICATION_LAG = "replication lag"
DISK_LATENCY = "disk latency ms"
PEER_RTT = "peer RTT ms"
P99_LATENCY = "p99 latency ms"
