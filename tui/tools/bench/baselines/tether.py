"""Runs a command that ends when whoever started it does, however that happened: `python -m tui.tools.bench.baselines.tether PARENT_PID COMMAND…`

The command takes this process's place, so its PID, its pipes and its exit are the caller's own business.
"""

from __future__ import annotations

import os
import sys

from cluster.runtime.platform import die_with_parent


def main() -> None:
    parent, *command = sys.argv[1:]
    die_with_parent(int(parent))
    os.execvp(command[0], command)


if __name__ == "__main__":
    main()
