"""`faultline drill SLUG`: run an on-call drill on the incident named SLUG, and print the score.

This module declares the options and chooses the drill. `option_checks` validates them, and `running` runs the drill.

`--join` connects to another terminal's drill, or continues an interrupted one from its *checkpoint* (saved state):

    --join instructor|observer  Attach to a running drill.
    --join instructor SLUG      Choose the incident, and wait for a trainee.
    --join                      As the trainee, start a waiting instructor's drill, or resume an interrupted one.
    PATH --join                 Resume an interrupted drill whose incident was loaded from the directory PATH.
"""

import sys
from functools import partial
from typing import TYPE_CHECKING, get_args

import click

from cluster.core.errors import UsageError
from scenarios.run.time_scale import measure_scale
from tui.cli.completers import THEME_OPTION, complete, list_causes, list_incidents, list_systems
from tui.cli.drill.choice import DEFAULT_LEVEL, choose_incident, is_newcomer, is_server_system
from tui.cli.drill.option_checks import (
    JoinRole,
    check_choice_for_role,
    check_resumed_slug,
    check_rules,
    check_share_options,
    normalize_name,
    reject_parameters,
    reject_trainee_options,
    select_servers,
)
from tui.cli.drill.output import ResultSink, is_background_job
from tui.cli.drill.running import host_team_drill_and_report, run_solo_drill_and_report
from tui.cli.drill.script import DrillScript
from tui.cli.drill.server_choice import choose_next_system, choose_server_drill, save_causes
from tui.cli.exits import GOOD
from tui.cli.incident.options import ensure_runs_dir, probe_backends, run_options
from tui.cli.metrics_option import METRICS_OPTION, export_drill_metrics
from tui.cli.option_groups import SHARE_FLAGS, GroupedCommand
from tui.cli.share_options import share_options
from tui.cli.user_paths import drills_home, effects_home
lazy from scenarios.catalog import resolve_incident
lazy from scenarios.drill.launch.factory import plan_drill
lazy from scenarios.drill.saved.resumable import ClaimedCheckpoint
lazy from scenarios.drill.servers.planning import build_spec
lazy from scenarios.drill.servers.shell.guard import run_shell
lazy from scenarios.drill.servers.shell.shells import find_drill
lazy from scenarios.run.runner import choose_seed
lazy from tui.cli.drill.join import find_drill_for_trainee, find_invited_cause, invite_trainee, join_drill
lazy from tui.modes.drill.run import DrillOptions

if TYPE_CHECKING:
    from scenarios.drill.servers.loading.model import ServerDrill
    from tui.web.settings import ShareSettings


_LEVEL_HELP = "Difficulty. Level 1 allows more time and lists fewer possible root causes."
_FAMILY_HELP = (
    "Choose from one incident family, such as locks, quorum or saga. With --servers, choose from one family of causes, "
    "such as restore."
)
_CAUSE_HELP = (
    "Select one of the incident's root causes, which `faultline show SLUG` lists. With servers, select a cause from "
    "their causes file.  [default: random; with SLUG or --seed, an incident's original cause]"
)
_SERVERS_HELP = (
    "Repair real servers from a real shell: postgres, redis, etcd, patroni, or your own NAME.toml. "
    "The cause is random, or follows from --seed. In a script, `shell COMMAND` runs a command."
)
_SAVE_CAUSES_HELP = (
    "Instead of running a drill on your application, save its generated outages as NAME.causes.toml, to edit and keep."
)
_WITH_SAVE_CAUSES = ("saves_causes", "slug", "servers", "param", "seed")
_JOIN_HELP = (
    "Join a drill that is running in another terminal. `--join instructor SLUG` waits for a trainee, who is not "
    "shown the incident's name. Without a role, `--join` joins a waiting instructor, or resumes a drill that was "
    "disconnected in the last ten minutes. To resume a drill of your own incident, use `drill PATH --join`."
)
_RULES_HELP = "Fail unless the scoring rules have this version. Every drill is scored by version 3."
_PACE_HELP = (
    "A responsive drill shortens the waits for the page and for a recovery. At the fixed pace, batches start at equal "
    "intervals.  [default: responsive; fixed with --script, --batches, or a causes file that does not set `pace`]"
)
_OUT_HELP = (
    "Also write the result to FILE as JSON, for `faultline drills FILE`. An earlier result in FILE is kept in a "
    "numbered backup file."
)
_SHARE_HELP = "Run a team drill in web browsers. Prints links for the responders, an instructor and observers."
_RESPONDERS_HELP = (
    "Comma-separated names of up to eight responders for --share. The first is the incident commander.  [default: "
    "Commander,Responder]"
)
_OPTION_GROUPS = {
    "Choosing a drill": "--level --servers --lab --family --random --cause --seed",
    "Your own application": "--param --save-causes",
    "Responding": "--lines --shell --script",
    "Results": "--name --out --json --rules --runs",
    "Teams": f"--join {SHARE_FLAGS} --responders",
    "Service": "--batches --pace --scale --backend --metrics",
}

EPILOG = """\
A service processes a batch of requests every 20 s (30 s at level 1, 15 s at level 3), or sooner if you are waiting for
its result. The first batches are healthy and set the baseline. The incident then affects every batch until you mitigate
it.

In a terminal you respond from the on-call console (or a text prompt, with --lines). To automate the response, use
--script. This example is for the incident that `faultline new` creates:

\b
  at 6 ack                            acknowledge, 6 s × --scale after the page
  at 10 severity 2                    set the severity: 1 (highest) to 3
  at 15 update Investigating          post a status update
  at 18 answer 8                      answer a stakeholder (levels 2, 3)
  at 19 rollback latest               roll back a release, if there is one
  at 20 pin trace/checkout retry      pin the latest line with this phrase
  at 25 diagnose retry_after_timeout  root cause: ID, letter or phrase
  at 26 detail cart-6204              give the detail (levels 2, 3)
  at 30 mitigate idempotency_keys on  change a setting
  batch 9 resolve                     resolve when batch 9 starts

With --json, the console still opens on your terminal, and standard output receives only the result.

Exit codes: 0 recovered and correctly diagnosed, 1 not recovered or not correctly diagnosed (with --servers, also data
lost, access opened, a damaged cluster or the cause still present), 2 usage error, 3 not scored, not verified or ended
early, 4 environment failure.
"""


def _resolve_slug(ctx: click.Context, param: click.Parameter, words: tuple[str, ...]) -> str:
    text = " ".join(words)
    return text if not text or ctx.resilient_parsing or is_server_system(text) else resolve_incident(text)


@click.command("drill", cls=GroupedCommand, groups=_OPTION_GROUPS, epilog=EPILOG)
@click.argument(
    "slug",
    nargs=-1,
    metavar="[SLUG | SYSTEM | FILE.toml]",
    callback=_resolve_slug,
    shell_complete=complete(list_systems, list_incidents, files=True),
)
@click.option(
    "--random", "any_incident", is_flag=True, help="Choose any incident, even one that is not due for practice."
)
@click.option("--family", default="", metavar="WORD", help=_FAMILY_HELP)
@click.option("--cause", default="", metavar="NAME|random", shell_complete=complete(list_causes), help=_CAUSE_HELP)
@click.option("--level", type=click.IntRange(1, 3), default=DEFAULT_LEVEL, show_default=True, help=_LEVEL_HELP)
@click.option(
    "--batches",
    type=click.IntRange(1, 100),
    help="Maximum drill length, in batches of requests.  [default: 24, 30 or 36, depending on --level; "
    "twice that with --servers]",
)
@click.option("--pace", type=click.Choice(("responsive", "fixed")), help=_PACE_HELP)
@click.option(
    "--lab",
    is_flag=True,
    help="Diagnose a node or network fault in a five-node lab cluster. With --cause regions, it spans three regions.",
)
@click.option("--servers", metavar="SYSTEM|FILE", shell_complete=complete(list_systems, files=True), help=_SERVERS_HELP)
@click.option("--param", multiple=True, metavar="NAME=VALUE", help="Set a parameter of the server file. Repeatable.")
@click.option("--save-causes", "saves_causes", is_flag=True, help=_SAVE_CAUSES_HELP)
@click.option("--shell", is_flag=True, help="Open a shell in the --servers drill that runs in another terminal.")
@click.option(
    "--join",
    "--seat",
    "role",
    type=click.Choice(get_args(JoinRole)),
    is_flag=False,
    flag_value="trainee",
    help=_JOIN_HELP,
)
@click.option("--lines", is_flag=True, help="Use a text prompt instead of the full-screen console.")
@click.option(
    "--script",
    default="",
    metavar="FILE",
    shell_complete=complete(files=True),
    help="Run timed actions from FILE (- for standard input).",
)
@click.option("--rules", type=int, metavar="VERSION", expose_value=False, callback=check_rules, help=_RULES_HELP)
@click.option("--name", default="", metavar="NAME", help="Your name, stored in the result for comparisons.")
@click.option("--out", type=click.Path(readable=False), metavar="FILE", help=_OUT_HELP)
@METRICS_OPTION
@THEME_OPTION
@click.option("--ascii", "ascii_only", is_flag=True, help="Draw with ASCII characters only.")
@click.option("--responders", multiple=True, metavar="NAMES", help=_RESPONDERS_HELP)
@share_options(_SHARE_HELP)
@run_options
def command(
    slug: str,
    any_incident: bool,
    family: str,
    cause: str,
    level: int,
    batches: int | None,
    pace: str | None,
    lab: bool,
    servers: str | None,
    param: tuple[str, ...],
    saves_causes: bool,
    shell: bool,
    role: JoinRole | None,
    lines: bool,
    script: str,
    name: str,
    out: str | None,
    theme: str,
    ascii_only: bool,
    responders: tuple[str, ...],
    share: ShareSettings | None,
    seed: int | None,
    scale: float | None,
    backends: tuple[str, ...],
    runs: str,
    as_json: bool,
) -> int:
    """Practice on-call response to an incident and get a score.

    After you are paged, you investigate, mitigate and resolve the incident. SLUG is an incident's name or number, or
    the path of its directory. To repair real servers, give a SYSTEM: postgres, redis, etcd or patroni. To repair your
    own application, give the FILE.toml that `faultline app` runs: its outages are generated.

    Without SLUG, your first drill is a --lab drill, on the cluster from the tour. Next come the real servers that this
    machine can run, one drill each. After that, you get an incident that is new to you or due for practice, and its
    name is hidden until the debrief.
    """
    if shell or saves_causes:
        return _open_shell(seed) if shell else _save_causes(slug, servers, choose_seed(seed), param)
    slug, servers = select_servers(slug, servers)
    blind = not slug or share is not None  # the responders do not see the incident's name until the debrief
    resumed = None
    trainee = normalize_name(name)
    sink = ResultSink(out)
    interactive = not script and sys.stdin.isatty() and not (as_json and is_background_job())
    check_share_options(share, responders, role, script=bool(script), lines=lines, ascii_only=ascii_only)
    if role is not None:
        if any_incident or family or lab:
            raise UsageError("--join cannot be combined with --random, --family or --lab")
        check_choice_for_role(role, slug, cause)
        if role != "trainee":
            reject_trainee_options(role, has_script=bool(script), has_result=bool(trainee or out))
            first_seed = choose_seed(seed)
            return invite_trainee(slug, first_seed, level, batches or 0, cause) if slug else join_drill(role, seed)
        chosen = find_drill_for_trainee(seed, interactive=interactive or share is not None)
        if isinstance(chosen, ClaimedCheckpoint):
            resumed_plan = chosen.log.plan
            resumed = chosen
            slug = check_resumed_slug(chosen, slug)
            trainee = trainee or chosen.trainee
            sink = ResultSink(out or chosen.result_file or None)
            scale = chosen.resume_state.scale
            blind = chosen.blind
            seed = resumed_plan.seed
            cause = resumed_plan.cause
            level = resumed_plan.level
            batches = len(resumed_plan.batches)
        else:
            seed = chosen.seed
            cause = find_invited_cause(chosen)
            level = chosen.level
            batches = chosen.batches
    has_chosen = seed is not None or any((slug, servers, family, cause, any_incident, lab, script, runs))
    is_first_drill = not has_chosen and is_newcomer()
    lab = lab or is_first_drill  # a newcomer knows this cluster from the tour
    if not (has_chosen or is_first_drill or backends):
        servers = choose_next_system()
    requested_seed = seed
    seed = choose_seed(seed)
    drill_script = DrillScript.read(script) if script else None
    server_drill = None
    if servers is not None:
        check_script = partial(drill_script.check_before_baseline, level=level) if drill_script else None
        server_drill = choose_server_drill(
            servers, requested_seed, seed, cause, family, has_script=bool(script), params=param, check=check_script
        )
        spec = build_spec(server_drill)
        blind = cause in ("", "random", server_drill.code) or share is not None
    else:
        spec = choose_incident(slug, family, requested_seed, seed, any_incident=any_incident, lab=lab, cause=cause)
    runs_path = ensure_runs_dir(runs)
    plan = resumed.log.plan if resumed is not None else plan_drill(spec, seed, level, batches or 0, server_drill)
    actions = drill_script.parse(spec, plan) if drill_script else ()
    urls: dict[str, tuple[str, ...]] = {}
    if slug:
        urls, scale = probe_backends(backends, spec, map(spec.variant_settings, ("broken", "canonical")), scale)
    elif backends:
        raise UsageError("--backend requires the SLUG of an incident")
    # A long-lived cluster is not slowed down for a busy host.
    scale = scale or (1.0 if lab or servers else float(measure_scale(spec.scenario.core_share)))
    options = DrillOptions(
        spec=spec,
        level=level,
        batches=batches or 0,
        seed=seed,
        scale=scale,
        backends=urls,
        runs_dir=runs_path,
        history_dir=drills_home(),
        matrix_results_dir=effects_home(),
        blind=blind,
        checkpoint=resumed,
        trainee=trainee,
        result_file=sink.absolute_path,
        on_finished=sink.add,
        theme=theme,
        ascii_only=ascii_only,
        session_context=partial(export_drill_metrics, spec),
        servers=server_drill,
        has_short_baseline=is_first_drill,
        is_responsive=(pace or _choose_pace(server_drill, is_timed=bool(script or batches))) == "responsive",
    )
    if share is not None:
        return host_team_drill_and_report(options, responders, share, sink, as_json=as_json)
    return run_solo_drill_and_report(
        options, plan, actions, sink, interactive=interactive, lines=lines, as_json=as_json
    )


def _choose_pace(servers: ServerDrill | None, *, is_timed: bool) -> str:
    """Return the default pace. A script's times, and a number of batches, were chosen for the fixed one."""
    if is_timed:
        return "fixed"
    return "responsive" if servers is None else servers.file.pace


def _save_causes(slug: str, servers: str | None, seed: int, params: tuple[str, ...]) -> int:
    _, source = select_servers(slug, servers)
    assert source is not None
    reject_parameters("--save-causes", lambda parameter: parameter not in _WITH_SAVE_CAUSES)
    save_causes(source, seed, params)
    return GOOD


def _open_shell(seed: int | None) -> int:
    reject_parameters("--shell", lambda parameter: parameter not in ("shell", "seed"))
    run_shell(find_drill(seed), is_interactive=True)
    return GOOD
