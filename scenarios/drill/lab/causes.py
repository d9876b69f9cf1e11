"""The menu of root causes in the lab drill.

Invariant: the texts are similar in length and detail and name no node, so that the menu does not reveal the answer.
"""

import msgspec


class Cause(msgspec.Struct, frozen=True):
    """A type of failure, such as a stalled disk. `symptom` is how a trainee would recognize it."""

    id: str
    text: str
    symptom: str


HUNG_PROCESS = Cause(
    "hung_process", "Hung process that keeps its connections open", "a hung process is listed as up but logs nothing"
)
CRASHED_PROCESS = Cause(
    "crashed_process", "Crashed process that has not been restarted", "a crashed process is listed as down"
)
STALLED_DISK = Cause(
    "stalled_disk",
    "Stalled disk that no longer completes writes",
    "a node with a stalled disk still sends heartbeats and is not suspected, but its replication lag grows",
)
PARTITION = Cause(
    "partition",
    "Network partition between cluster members",
    "a partitioned node keeps running and logging, and each side of the partition suspects the other",
)
SLOW_LEADER = Cause(
    "slow_leader",
    "High latency on the leader's network links",
    "a leader with slow links raises client latency, and its peer RTT is high",
)
SLOW_REGION = Cause(
    "slow_region",
    "High latency on the links that leave one region",
    "a slow region's clients are slow wherever the leader is, and the peer RTT of all its nodes is high",
)
LOST_REGION = Cause(
    "lost_region",
    "Network outage that cuts off one whole region",
    "a region that is cut off keeps running and logging, but its clients fail, and the other nodes suspect its nodes",
)
# Offered as wrong answers, but never injected.
PACKET_LOSS = Cause(
    "packet_loss",
    "Heavy packet loss on the links between replicas",
    "with packet loss, some messages still arrive, so nodes are suspected only briefly and replication lag varies",
)
CLOCK_SKEW = Cause(
    "clock_skew",
    "Clock skew that fires election timers early",
    "a node with a fast clock starts elections, but it still replicates the log and its peer RTT is normal",
)
FULL_DISK = Cause(
    "full_disk",
    "Full disk that rejects new Raft log entries",
    "a full disk fails each write at once, so the node logs write errors and its disk latency stays low",
)
CAUSES = (HUNG_PROCESS, CRASHED_PROCESS, STALLED_DISK, PARTITION, SLOW_LEADER, PACKET_LOSS, CLOCK_SKEW, FULL_DISK)
# In three regions, a partition or a slow leader would be a second right answer.
REGIONAL_CAUSES = (
    HUNG_PROCESS,
    CRASHED_PROCESS,
    STALLED_DISK,
    LOST_REGION,
    SLOW_REGION,
    PACKET_LOSS,
    CLOCK_SKEW,
    FULL_DISK,
)
