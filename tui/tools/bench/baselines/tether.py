"""Runs a command that is killed when its parent exits: `python -m tui.tools.bench.baselines.tether PID COMMAND...`.

The command replaces this process, so the parent sees the command's own PID, pipes and exit status.
"""

import os
import sys

from cluster.runtime.platform.processes import die_with_parent


def main() -> None:
    parent, *command = sys.argv[1:]
    die_with_parent(int(parent))
    os.execvp(command[0], command)


if __name__ == "__main__":
    main()
