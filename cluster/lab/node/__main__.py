"""`python -m cluster.lab.node SPECFILE` runs one node from a msgpack `NodeSpec` file, without the lab's fork server."""

import sys
from pathlib import Path

from cluster.lab.node.process import EXIT_USAGE, run
from cluster.runtime.standard_streams import install_lossy_stderr

if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.stderr.write("usage: python -m cluster.lab.node SPECFILE\n")
        sys.exit(EXIT_USAGE)
    try:
        spec = Path(sys.argv[1]).read_bytes()
    except OSError as error:
        sys.stderr.write(f"{sys.argv[1]}: {error.strerror}\n")
        sys.exit(EXIT_USAGE)
    install_lossy_stderr()
    run(spec)
