from types import SimpleNamespace

from cluster.core.types import MS, SECOND
from cluster.server_file.secret_references import hide_secrets
from cluster.user_systems.sim.messages.pins import Pins
from cluster.user_systems.sim.setup import Pin


def vote(in_reply_to=None):
    header = SimpleNamespace(in_reply_to=in_reply_to)
    return SimpleNamespace(sender="n0", dest="n1", type="vote", header=header, forced_delay_us=0)


def test_message_keeps_its_original_time_if_it_is_near_or_answers_the_same_request():
    pins = Pins([Pin("n0", "n1", "vote", SECOND, number=2, in_reply_to=7)])
    assert pins.apply(vote(), SECOND + 5 * MS, 1) == (SECOND, 2)
    assert pins.apply(vote(in_reply_to=7), 3 * SECOND, 1) == (SECOND, 2)
    assert pins.apply(vote(in_reply_to=8), 3 * SECOND, 1) == (3 * SECOND, 1)


def test_forced_delay_applies_only_to_the_first_match():
    pins = Pins([Pin("n0", "n1", "vote", SECOND, number=1, delay_us=MS)])
    first, second = vote(), vote()
    pins.apply(first, SECOND, 1)
    pins.apply(second, SECOND, 2)
    assert (first.forced_delay_us, second.forced_delay_us) == (MS, 0)


def test_masked_type_matches_only_its_own_secret():
    secrets = ("Zq7madeUp", "Zq8madeUp")
    pins = Pins([Pin("n0", "n1", hide_secrets(secrets[0], secrets), SECOND, number=2)], secrets)
    first, second = vote(), vote()
    first.type, second.type = secrets
    assert pins.apply(first, SECOND + MS, 1) == (SECOND, 2)
    assert pins.apply(second, SECOND + MS, 1) == (SECOND + MS, 1)
