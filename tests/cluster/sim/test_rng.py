"""The seeded random number generator, whose values must be the same on every machine and Python version."""

from cluster.sim.rng import SeededRng


def test_known_stream_has_fixed_values() -> None:
    rng = SeededRng(7, "known", 1)
    assert [rng.randrange(1_000_000) for _ in range(5)] == [383127, 159132, 437016, 567496, 158914]
    assert [rng.long_tailed_us(1_000) for _ in range(5)] == [71, 403, 1252, 820, 499]
    assert rng.sample(["n1", "n2", "n3", "n4", "n5"], 3) == ["n3", "n5", "n2"]


def test_streams_differ_by_seed_and_by_name() -> None:
    streams = [SeededRng(1, "a"), SeededRng(2, "a"), SeededRng(1, "b"), SeededRng(1, "a", 0)]
    assert len({rng.random() for rng in streams}) == 4


def test_samples_stay_within_bounds() -> None:
    rng = SeededRng(1, "bounds")
    assert {rng.randrange(3) for _ in range(200)} == {0, 1, 2}
    assert {rng.between(2, 4) for _ in range(200)} == {2, 3, 4}
    assert sorted(rng.sample(["n1", "n2", "n3"], 3)) == ["n1", "n2", "n3"]


def test_tailed_delay_has_the_given_median_and_a_long_tail() -> None:
    rng = SeededRng(1, "tail")
    waits = sorted(rng.long_tailed_us(1_000) for _ in range(2_001))
    assert 900 < waits[1_000] < 1_100
    assert 10_000 < waits[-1] <= 100_000
    assert waits[0] > 0
