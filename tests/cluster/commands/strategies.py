"""Hypothesis strategies for every command type."""

from hypothesis import strategies as st

from cluster.commands import model
from cluster.commands.dialect import incident_dialect
from cluster.commands.line_reader import DURATION_MAX_US
from cluster.commands.normalization import strip_zero_width
from cluster.commands.settings import setting_sections
from cluster.commands.tunable_parameters import TUNABLE_PARAMETERS
from cluster.commands.verbs.partitions import PARTITION_SHAPES
from cluster.commands.verbs.scripting import CLUSTER_CONDITIONS, NODE_STATES
from cluster.commands.zones import RoundTrip
from cluster.core.kv.ops import READ_MODES

ROLE_ATOMS = ("leader", "followers", "any", "minority", "majority", "rest", "all")

atoms = st.one_of(
    st.integers(1, 100).map(lambda number: f"n{number}"),
    st.sampled_from(ROLE_ATOMS),
    st.integers(0, 99).map(lambda ahead: f"leader+{ahead}"),
    st.integers(1, 99).map(lambda place: f"followers.{place}"),
)
targets = st.lists(atoms, min_size=1, max_size=5, unique=True).map(tuple)
for_us = st.one_of(st.just(0), st.integers(1, DURATION_MAX_US))
new_nodes = st.lists(st.integers(1, 100).map(lambda number: f"n{number}"), min_size=1, max_size=3, unique=True).map(
    tuple
)
lengths_us = st.integers(1, DURATION_MAX_US)
links = st.builds(model.Links, targets, st.one_of(st.just(()), targets))
# Typeable words: no controls, lone surrogates or whitespace, and no invisible character at either end.
letters = st.characters(exclude_categories=("Cc", "Cs", "Zs", "Zl", "Zp"))
words = st.text(letters, min_size=1, max_size=12).filter(lambda word: strip_zero_width(word) == word)
texts = st.lists(words, min_size=1, max_size=4).map(" ".join)


@st.composite
def slows(draw: st.DrawFn) -> model.Latency:
    delay_us = draw(lengths_us)
    return model.Latency(
        links=draw(links), delay_us=delay_us, jitter_us=draw(st.integers(0, delay_us)), for_us=draw(for_us)
    )


@st.composite
def toggle_settings(draw: st.DrawFn) -> model.SetSetting:
    field = draw(st.sampled_from(sorted(setting_sections())))
    value = draw(st.sampled_from(["on", "off", "150ms", "2s", "1", "3", "600", "8.5", "akka", "timeout"]))
    return model.SetSetting(field, value)


@st.composite
def tunings(draw: st.DrawFn) -> model.Tune:
    fields = draw(st.lists(st.sampled_from(list(TUNABLE_PARAMETERS.values())), unique=True))
    return model.Tune(tuple((field.name, draw(st.sampled_from(field.examples))) for field in fields))


processes = st.sampled_from(["w1", "w2", "payd"])
zones = st.sampled_from(("us", "eu-west-1", "s"))
RUN = incident_dialect(("w1", "w2", "payd"), {}, ("pay.before@w1",), ("w1",))
PATTERNS = ("COMMIT", 'SELECT "a" -> ? | ? FROM t FOR UPDATE', "SET x for 3s", "POST /a/?/b; …; it's")
COMMANDS: dict[type, st.SearchStrategy[model.Command]] = {
    model.Partition: st.one_of(
        st.builds(model.Partition, sides=st.lists(targets, min_size=2, max_size=16).map(tuple), for_us=for_us),
        st.builds(model.Partition, sides=st.tuples(targets, targets), one_way=st.just(True), for_us=for_us),
    ),
    model.ShapedPartition: st.builds(model.ShapedPartition, shape=st.sampled_from(PARTITION_SHAPES), for_us=for_us),
    model.Isolate: st.builds(model.Isolate, targets=targets, for_us=for_us),
    model.Pause: st.builds(model.Pause, targets=targets, for_us=for_us),
    model.Crash: st.builds(model.Crash, targets=targets, for_us=for_us),
    model.Restart: st.builds(model.Restart, targets),
    model.Resume: st.builds(model.Resume, targets),
    model.LoseResponse: st.builds(model.LoseResponse, targets, after=st.sampled_from(PATTERNS)),
    model.DelayResponse: st.builds(model.DelayResponse, targets, for_us=for_us, after=st.sampled_from(PATTERNS)),
    model.Wipe: st.builds(model.Wipe, targets),
    model.Latency: slows(),
    model.RandomLinkFault: st.builds(
        model.RandomLinkFault,
        verb=st.sampled_from(["loss", "dup", "reorder"]),
        links=links,
        chance=st.floats(0, 1, exclude_min=True),
        for_us=for_us,
    ),
    model.Truncate: st.builds(model.Truncate, links=links, bytes_max=st.integers(0, 10_000_000_000), for_us=for_us),
    model.Action: st.builds(model.Action, targets, name=st.just("remove"), for_us=for_us),
    model.Refuse: st.builds(model.Refuse, targets=targets, for_us=for_us),
    model.Throttle: st.builds(model.Throttle, links=links, bytes_per_s=st.integers(1, 10_000_000_000), for_us=for_us),
    model.Skew: st.builds(
        model.Skew, targets=targets, skew_us=st.integers(-3_600_000_000, 3_600_000_000).filter(bool), for_us=for_us
    ),
    model.Drift: st.builds(model.Drift, targets=targets, factor=st.floats(0.1, 10), for_us=for_us),
    model.Disk: st.one_of(
        st.builds(model.Disk, targets=targets, mode=st.just("slow"), delay_us=lengths_us, for_us=for_us),
        st.builds(model.Disk, targets=targets, mode=st.sampled_from(["hang", "fail"]), for_us=for_us),
    ),
    model.Heal: st.builds(
        model.Heal,
        st.lists(st.integers(0, 999_999_999), max_size=4, unique=True).map(tuple),
        st.one_of(st.just(()), targets),
    ),
    model.Undo: st.just(model.Undo()),
    model.Freeze: st.just(model.Freeze()),
    model.Thaw: st.just(model.Thaw()),
    model.Messages: st.builds(model.Messages, st.booleans()),
    model.SetPace: st.builds(model.SetPace, st.sampled_from([1.0, 0.5, 0.25, 0.1])),
    model.StepPace: st.builds(model.StepPace, st.booleans()),
    model.RunTo: st.just(model.RunTo("role leader")),
    model.Keep: st.just(model.Keep()),
    model.Reset: st.just(model.Reset()),
    model.Transfer: st.builds(model.Transfer, targets),
    model.Timeout: st.builds(model.Timeout, targets),
    model.Add: st.builds(model.Add, new_nodes, st.booleans()),
    model.Forget: st.builds(model.Forget, targets),
    model.Remove: st.builds(model.Remove, targets),
    model.Replace: st.builds(model.Replace, targets, new_nodes.map(lambda nodes: nodes[0])),
    model.Put: st.builds(model.Put, words, texts),
    model.Get: st.builds(model.Get, words, st.sampled_from(READ_MODES)),
    model.Workload: st.builds(model.Workload, st.one_of(st.none(), st.integers(0, 100_000))),
    model.Rumour: st.builds(
        model.Rumour, st.one_of(st.sampled_from(("", "from n2 x")), texts), st.sampled_from(("", "n3", "leader"))
    ),
    model.SetSetting: toggle_settings(),
    model.SetAtNodes: st.builds(model.SetAtNodes, targets, st.just("election_timeout"), st.just("1s-3s")),
    model.SetRoundTrip: st.builds(model.SetRoundTrip, st.builds(RoundTrip, zones, zones, st.integers(0, 1_000_000))),
    model.PlaceClients: st.builds(model.PlaceClients, st.lists(zones, min_size=1, max_size=4).map(tuple)),
    model.Tune: tunings(),
    model.Repeat: st.tuples(
        st.integers(100_000, DURATION_MAX_US),
        for_us,
        st.one_of(
            st.builds(model.Pause, targets=targets, for_us=for_us),
            st.builds(model.Put, words, texts),
            st.just(model.Heal()),
        ),
    ).map(lambda drawn: model.Repeat(every_us=drawn[0], for_us=drawn[1], command=drawn[2])),
    model.Expect: st.one_of(
        st.builds(
            model.Expect, condition=st.sampled_from(CLUSTER_CONDITIONS), is_negated=st.booleans(), within_us=lengths_us
        ),
        st.builds(
            model.Expect,
            condition=st.sampled_from(NODE_STATES),
            targets=targets,
            is_negated=st.booleans(),
            for_us=lengths_us,
        ),
    ),
    model.DropResponse: st.builds(model.DropResponse, processes, processes, st.integers(1, 1_000)),
    model.HoldResponse: st.builds(
        model.HoldResponse,
        processes,
        processes,
        lengths_us,
        st.integers(1, 1_000),
        st.just("order"),
        st.lists(st.sampled_from(["o-1", "o-2", "7"]), min_size=1, max_size=3).map(tuple),
    ),
    model.TypeInEditor: st.builds(
        model.TypeInEditor, st.just("w1"), texts.map(lambda text: " ".join(text.split()) or "a")
    ),
    model.ArmFailpoint: st.one_of(
        st.builds(
            model.ArmFailpoint, st.just("pay.before"), st.just("w1"), st.sampled_from(["pause", "delay"]), lengths_us
        ),
        st.builds(
            model.ArmFailpoint,
            st.just("pay.before"),
            st.just("w1"),
            st.sampled_from(["crash", "term"]),
            st.just(0) | lengths_us,
        ),
    ),
}
