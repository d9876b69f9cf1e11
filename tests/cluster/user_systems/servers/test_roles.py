"""The choice of the current leader from the results of role probes."""

from cluster.telemetry.event_types.servers import UNRESPONSIVE
from cluster.user_systems.protocol.outbox import Clock, Outbox
from cluster.user_systems.servers.roles import RoleTracker, ShardRoles


def create_tracker():
    clock = Clock()
    outbox = Outbox(clock)
    return RoleTracker(clock, outbox), lambda: [(r.event.node, r.event.role, r.event.term) for r in outbox.take()]


def test_highest_term_leads_whatever_the_order_of_probes():
    roles, take_events = create_tracker()
    for node, term in (("n1", 2), ("n2", 3), ("n1", 2), ("n2", 3)):
        roles.observe(node, is_leader=True, term=term)
    assert (roles.leader, roles.stale_leaders) == ("n2", {"n1": 2})
    roles.observe("n1", is_leader=False, term=3)
    assert take_events() == [("n1", "leader", 2), ("n2", "leader", 3), ("n1", "follower", 2)]
    assert roles.leaders == ["n2"]


def test_leader_that_stops_serving_resigns_without_becoming_a_follower():
    clock = Clock()
    roles = ShardRoles(clock, Outbox(clock))
    roles.observe("n1", is_leader=True, term=2, may_follow=False)
    roles.observe("n1", is_leader=False, term=3, may_follow=False)
    assert (roles.leader, roles.role_of("n1")) == (None, ("candidate", 3))


def test_without_terms_a_resumed_leader_does_not_displace_its_successor():
    roles, take_events = create_tracker()
    roles.observe("n1", is_leader=True, term=0)
    roles.mark_unresponsive("n1")
    assert (roles.leaders, roles.roles["n1"]) == ([], (UNRESPONSIVE, 0))
    roles.observe("n2", is_leader=False, term=0)
    roles.observe("n2", is_leader=True, term=0)
    roles.observe("n1", is_leader=True, term=0)
    assert (roles.leader, roles.leaders) == ("n2", ["n1", "n2"])
    assert take_events() == [("n1", "leader", 0), ("n2", "leader", 0)]


def test_without_terms_a_restarted_leader_does_not_displace_its_successor():
    roles, _ = create_tracker()
    roles.observe("n2", is_leader=True, term=0)
    for _probe in range(2):
        roles.observe("n1", is_leader=True, term=0)
    assert (roles.leader, roles.stale_leaders) == ("n2", {"n1": 0})


def test_neither_a_stale_term_nor_a_lagging_one_is_a_new_leader():
    roles, take_events = create_tracker()
    roles.observe("n3", is_leader=True, term=2)
    roles.observe("n1", is_leader=True, term=3)
    roles.forget("n1")
    for node, term in (("n3", 2), ("n2", 3), ("n3", 2), ("n2", 4)):
        roles.observe(node, is_leader=True, term=term)
    assert take_events() == [("n3", "leader", 2), ("n1", "leader", 3), ("n2", "leader", 4)]


def test_terms_may_restart_after_all_servers_were_down():
    roles, _ = create_tracker()
    roles.observe("n1", is_leader=True, term=9)
    roles.forget("n1")
    roles.observe("n1", is_leader=True, term=2)
    assert roles.leader == "n1"


def test_stale_leader_takes_over_only_while_it_responds():
    roles, _ = create_tracker()
    roles.observe("n1", is_leader=True, term=0)
    roles.observe("n2", is_leader=False, term=0)
    roles.observe("n2", is_leader=True, term=0)
    roles.mark_unresponsive("n1")
    roles.forget("n2")
    assert roles.leader is None
    roles.observe("n1", is_leader=True, term=0)
    assert roles.leader == "n1"


def test_each_shard_has_its_own_leader():
    clock = Clock()
    roles = ShardRoles(clock, Outbox(clock))
    roles.observe("n3", is_leader=False, term=0)
    roles.observe("n1", is_leader=True, term=0, shard="a")
    roles.observe("n2", is_leader=True, term=0, shard="b")
    assert (roles.leaders, roles.stale_leaders, roles.is_settled) == (["n1", "n2"], {}, True)
    roles.observe("n3", is_leader=True, term=0, shard="a")
    assert (roles.stale_leaders, roles.is_settled) == ({"n1": 0}, False)
    roles.observe("n1", is_leader=False, term=0)
    assert (roles.leaders, roles.is_settled) == (["n3", "n2"], True)
    roles.forget("n2")
    assert not roles.is_settled


def test_former_leader_does_not_keep_the_old_name_of_a_renamed_shard():
    clock = Clock()
    roles = ShardRoles(clock, Outbox(clock))
    roles.observe("n1", is_leader=True, term=1, shard="a")
    roles.observe("n2", is_leader=True, term=2, shard="a")
    roles.observe("n2", is_leader=True, term=2, shard="b")
    roles.observe("n1", is_leader=True, term=1, shard="a")
    assert (roles.shards, roles.stale_leaders) == ({"n2": "b"}, {"n1": 1})
    roles.observe("n1", is_leader=False, term=2)
    assert (roles.shards, roles.is_settled) == ({"n2": "b"}, True)

    roles.observe("n1", is_leader=True, term=3, shard="a")
    roles.observe("n1", is_leader=False, term=3)
    assert (roles.shards, roles.is_settled) == ({"n1": "a", "n2": "b"}, False)
