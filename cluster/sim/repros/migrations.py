"""Converts an older repro of the built-in cluster to the current version.

| Version | Added |
|---|---|
| 2 | `Setup.script` |
| 3 | `Setup.overrides`, and runs without a violation |
| 4 | `simulator_revision`, `setup_hash`, `recording` and `Setup.script_revision` |
| 5 | The gossip rate, tuning and workload, and `Setup.gossip_revision` |
| 6 | `Setup.keep_going` |
| 13 | `Setup.reenactment`, and the overrides of `what if` |
| 14 | The clients of a live lab, and `Reenactment.live` |
| 15 | `Setup.zones`, `Setup.checks_disabled_safeguards`, and the commands `set … at`, `get … at`, `rtt` and `clients` |

Most of these fields have a default that leaves an older run unchanged, so they need no step here.
"""

from cluster.commands.settings import SAFEGUARDS
from cluster.sim.repros.repro_format import FORMAT, VERSION, Document, add_defaults


def migrate(document: Document, version: int) -> Document:
    """Return the current form of a document. `setup_hash` covers the stored setup, so verify it first."""
    if version == VERSION:
        return document
    setup = add_defaults(document["setup"], gossip_revision=1)
    if setup.get("script"):
        setup = add_defaults(setup, script_revision=1)
    # allow(prose): the stored syntax of a command
    if any(f"set {safeguard} " in str(setup.get("overrides")) for safeguard in SAFEGUARDS):
        setup = add_defaults(setup, checks_disabled_safeguards=True)
    return add_defaults(document, simulator_revision=0) | {"format": FORMAT, "setup": setup}
