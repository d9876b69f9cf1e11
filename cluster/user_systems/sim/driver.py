"""Runs one setup of message nodes or servers in virtual time.

The nodes are real processes, but only one runs at a time, and only in a *turn*: it receives the time and its input,
works until all of its threads wait, and reports its output and its next timer (see `runtimes.process`). The simulator's
clock stops meanwhile, so the machine's speed and load cannot change the order of events.

Between turns, `run.phases` moves the clock straight to the next moment at which something is due. It then always works
in the same order: commands, such as faults; the *engine*, which has the clients and the network; the nodes' turns; and
the checkers. For example, with a latency of 5 ms between nodes:

    1000.0 ms  A planned operation is due, so a client sends `broadcast` to n1. Every message takes `HOP_US`, 0.1 ms.
    1000.1 ms  The engine delivers the request. In its turn, n1 writes `gossip` for n0, and `broadcast_ok`.
    1000.2 ms  The client receives the response, and the checkers receive the completed operation.
    1005.2 ms  The engine delivers the gossip, and n0 has a turn. The wait for it took no real time.

A run starts the nodes, runs the workload under faults, heals the faults, and ends with the final reads and checks.

All randomness derives from the setup, so the same setup gives the same run. A replay, a shrinking attempt and a branch
in the debugger therefore each call `run_program` again, with the same setup or an edited one. The *trace hash*, over
the time, node and bytes of all output, shows whether two runs were the same.
"""

import os
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.processes.limits import describe_full_disk, describe_limit_error
from cluster.telemetry.event_types import traffic
from cluster.telemetry.events import Event
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.redaction import Redactor
from cluster.user_systems.sim.messages.run import MessageRun
from cluster.user_systems.sim.messages.watched_roles import WatchedRoles
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.run.outcome import Output, ProgramOutcome, RunListener, TurnWatcher
from cluster.user_systems.sim.run.shared_values import restore_setup
from cluster.user_systems.sim.runtimes.turns import NodeRefused
from cluster.user_systems.sim.servers.variants import apply_params
from cluster.user_systems.sim.setup import ProgramSetup
lazy from cluster.user_systems.sim.servers.run import ServerRun  # other programs start faster without it

_KEPT_LOG_BYTES_MAX = 64 * 1024 * 1024  # more than a repro and the log beside its page can store
_LINE_OVERHEAD_BYTES = 100  # of the objects that hold a line


def record_into(recorded: list[Event | HistoryLine]) -> RunListener:
    """Return a listener that appends to `recorded`, and replaces the oldest lines of a huge log by their count."""
    kept = deque[tuple[int, int, traffic.StderrLogged]]()
    kept_bytes = 0

    def append(item: Event | HistoryLine) -> None:
        nonlocal kept_bytes
        if isinstance(item, traffic.StderrLogged):
            while kept_bytes > _KEPT_LOG_BYTES_MAX:
                index, size_bytes, oldest = kept.popleft()
                recorded[index] = traffic.StderrLogged(oldest.at_us, (), len(oldest.lines))
                kept_bytes -= size_bytes
            size_bytes = sum(len(line.text) + _LINE_OVERHEAD_BYTES for line in item.lines)
            kept.append((len(recorded), size_bytes, item))
            kept_bytes += size_bytes
        recorded.append(item)

    return append


@contextmanager
def _keep_interrupt() -> Iterator[None]:
    """Ctrl-C can stop a run anywhere, and its cleanup may then fail. That error must not replace the interrupt."""
    try:
        yield
    except (Exception, BaseExceptionGroup) as error:
        earlier: BaseException | None = error
        while earlier and (earlier := earlier.__context__):
            if isinstance(earlier, KeyboardInterrupt):
                raise KeyboardInterrupt from None
        raise


def run_program(
    launcher: Launcher,
    setup: ProgramSetup,
    listener: RunListener | None = None,
    outputs: list[Output] | None = None,
    watch: TurnWatcher | None = None,
    *,
    on_started: Callable[[ServerRun], None] | None = None,
) -> ProgramOutcome:
    """Run a setup. `listener` receives the events and the history, and all output is appended to `outputs`.

    `watch` is called after every turn, and may raise `RunStopped`. The events, the history and the outcome have the
    target's secrets masked. `on_started` is only for servers; see `ServerRun`.

    Raise `UsageError` if the program cannot be simulated, and `EnvironmentFailed` if a node fails to start.
    """
    launcher = apply_params(launcher, setup)
    secrets = launcher.kind.list_secrets()
    setup = restore_setup(setup, launcher.kind.list_private_values())
    if listener is not None and "role" in dict(launcher.state_options.watches):
        listener = WatchedRoles(setup.nodes, listener).forward
    parent = launcher.work_dir if os.path.isdir(launcher.work_dir) else None  # a Dask worker may not have it
    with _keep_interrupt(), TemporaryDirectory(prefix="faultline-sim-", dir=parent) as data_dir:
        redactor = Redactor(
            secrets,
            is_application=launcher.kind.is_application,
            keeps_values=launcher.kind.keeps_request_values,
            request_secrets=launcher.kind.list_tokens() if setup.has_tokens_in_shapes else (),
        )
        forward = None if listener is None else lambda item: listener(redactor.redact(item))
        run = _choose_run_class(launcher)(launcher, setup, forward, outputs, watch)
        if on_started is not None:
            assert isinstance(run, ServerRun)
            run.on_started = on_started
        try:
            outcome = run.run(Path(data_dir))
            if outcome.findings and (full_disk := describe_full_disk(data_dir)):  # the host failed, not the program
                raise EnvironmentFailed(full_disk)
            return redactor.redact(outcome)
        except NodeRefused as error:
            raise UsageError(redactor.redact_error(str(error))) from None
        except (UsageError, EnvironmentFailed) as error:  # it may quote a value or a state
            error.args = tuple(redactor.redact_error(each) if isinstance(each, str) else each for each in error.args)
            raise
        except OSError as error:
            reason = describe_limit_error(error) or redactor.redact_error(str(error))
            raise EnvironmentFailed(f"the simulator failed in seed {setup.seed}: {reason}") from error
        except Exception as error:
            error.add_note(f"in seed {setup.seed}")
            raise
        finally:
            run.trace.close()


def _choose_run_class(launcher: Launcher) -> type[MessageRun | ServerRun]:
    if launcher.servers is None:
        return MessageRun
    return ServerRun
