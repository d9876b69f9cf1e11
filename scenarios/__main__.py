"""The runner process (`python -m scenarios`): runs one incident for a UI process. Not for interactive use.

The runner reads one `RunRequest` from standard input and replies on standard output (`scenarios.watch.request`).
"""

import os
import sys
from pathlib import Path

from cluster.core.errors import FaultlineError, ProtocolError, UsageError
from scenarios.catalog import load_incident, register_pack
from scenarios.run.launch import UiProcess
from scenarios.run.runner import run
from scenarios.watch.request import REPLIES, Accepted, Refused, read_request


def main() -> int:
    try:
        request = read_request(sys.stdin.buffer)
        if request.pack:
            register_pack(Path(request.pack))
        incident = load_incident(request.slug)
        run(incident, request.options, Path(request.runs), UiProcess(sys.stdin.fileno(), _send_reply))
    except ProtocolError as error:
        sys.stderr.write(f"{error}\n")
        return 2
    except FaultlineError as error:
        _send_reply(Refused(str(error), isinstance(error, UsageError)))
        return 4
    except KeyboardInterrupt:
        return 130
    return 0


def _send_reply(reply: Accepted | Refused) -> None:
    """Write the only reply to standard output and close it, because the UI process reads until end of file."""
    sys.stdout.buffer.write(REPLIES.encode(reply))
    sys.stdout.buffer.flush()
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


if __name__ == "__main__":
    sys.exit(main())
