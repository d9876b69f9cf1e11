"""`faultline compile`: compile the hot modules to native code, to speed up long simulator sweeps."""

import sys

import click
import msgspec

from cluster.runtime import native
from tui.cli.exits import GOOD
lazy from tui.tools.compiler import compile_modules, remove_build

EPILOG = """\b
Examples:
  faultline compile                  compile once (about a minute)
  faultline compile --remove         remove the compiled modules
  FAULTLINE_NATIVE=0 faultline sim   run one command uncompiled
"""


@click.command("compile", epilog=EPILOG)
@click.option("--remove", "remove_modules", is_flag=True, help="Remove the compiled modules.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
def command(remove_modules: bool, as_json: bool) -> int:
    """Compile the protocol state machines, the simulator and the checker.

    Compiling is optional, and makes simulations somewhat faster; this command prints by how much. The compiled modules
    are used only if test simulations give the same results as the Python sources. If the sources change, faultline
    runs from source until you compile again.

    Requires a C compiler and the Python headers. If faultline was installed as a package, compiling also requires the
    'native' extra.
    """
    if remove_modules:
        print(
            "compiled modules removed" if remove_build(native.build_directory()) else "no compiled modules to remove",
            file=sys.stderr,
        )
        return GOOD
    result = compile_modules(lambda line: print(f"faultline: {line}", file=sys.stderr, flush=True))
    if as_json:
        sys.stdout.buffer.write(msgspec.json.encode(result) + b"\n")
    else:
        print(
            f"{result.modules} modules compiled: "
            f"identical results on {result.seeds} seeds, {result.speedup:g} times as fast"
        )
    return GOOD
