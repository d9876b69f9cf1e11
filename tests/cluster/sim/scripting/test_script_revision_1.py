"""Scripts that the current rules run differently keep their trace under the rules of revision 1."""

import pytest
from msgspec.structs import replace

from cluster.sim.run import run
from cluster.sim.scripting.script_parsing import compile_script
from cluster.sim.setup import Setup

SETUP = Setup(seed=4, nodes=3, steps=1, fault_kinds=(), uniform_environment=True, clients=1, think_us=400_000)
# Steps and trace hashes as release 39103c26 computes them.
RELEASED_RUNS = [
    ("at 1 crash all\nat 2 expect writes for 900ms", 1761, "e850ad8ce7982b15d1a606f43989e0bf"),
    ("at 1 crash all\nat 2 expect leader up for 1s", 961, "0e9aa1984b07727e4d8a00ab8332442a"),
    ("every 2s expect no leader for 1s", 1821, "7d6df1fcd26e958520a76a2100567f88"),
    ("at 1 crash all\nat 2 expect no writes within 500ms", 730, "8df770213bee2ca1dc535b2470888fc5"),
    ("at 1 expect writes for 3s\nat 2 crash all", 2041, "08102d52a60180d231dca399a913019f"),
    ("at 1 crash leader\nat 1 remove n2\nat 3 add n1", 1501, "76e3ea4021deb458df0d64226b4f075c"),
    ("at 1 crash n2\nat 2 crash n2 for 1s", 1461, "c5f9586423f2bd15b90ee353efdd6d11"),
    ("every 1s pause n2 100ms\nat 2.5 heal #1", 1841, "ba3f8a66d9f216d440f2660e69481e00"),
    ("at 1 expect leader for 1s\nat 2 crash leader", 547, "a8f8b78bee6cfde77e444512997d1f47"),
]


@pytest.mark.parametrize(("script", "steps", "trace_hash"), RELEASED_RUNS)
def test_revision_1_repeats_the_released_run(script, steps, trace_hash):
    setup = replace(SETUP, script=compile_script(script, "script", SETUP.members), script_revision=1)
    outcome = run(setup)
    assert (outcome.steps, outcome.trace_hash) == (steps, trace_hash)
