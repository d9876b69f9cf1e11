"""`GoRuntime`: builds Go source code as WebAssembly, which `shims/wasi.cjs` runs in Node.js."""

import hashlib
import os
import tempfile
from pathlib import Path
from typing import Final, Literal

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.processes.cleaner import remove_on_exit
from cluster.user_systems.sim.runtimes.base import SHIMS_DIR, USE_NATIVE, Runtime
from cluster.user_systems.sim.runtimes.interpreters import find_node, require_version
from cluster.user_systems.sim.runtimes.toolchain import create_build_cache, require_tool, run_tool

_WASI: Final = {"GOOS": "wasip1", "GOARCH": "wasm"}
# Under WASI, these Go packages compile but do not work.
_REFUSED_GO_IMPORTS: Final = {"net": "sockets", "net/http": "sockets", "net/rpc": "sockets", "os/exec": "subprocesses"}
# A template for `go list`: the imports and the source files of the user's own packages, one per line
_GO_LISTING: Final = (
    "{{if or (not .DepOnly) (and .Module .Module.Main)}}"
    "{{range .Imports}}{{.}}\n{{end}}{{range .GoFiles}}{{$.Dir}}/{{.}}\n{{end}}"
    "{{end}}"
)
_LOGRUS_LISTING: Final = '{{if eq .Name "logrus"}}{{.GoFiles}}{{end}}'
_CACHED_BUILDS_MAX: Final = 32


class GoRuntime(Runtime, frozen=True):
    name = "go"
    is_built = True
    untested_fsync_note = "a Go node keeps all written data, even after a power loss, so fsync was not tested"

    def build_environment(self, node: str) -> dict[str, str]:
        environment = super().build_environment(node) | {"NODE_OPTIONS": "--trace-sigint"}  # without Node.js's shim
        environment.pop("NODE_EXTRA_CA_CERTS", None)  # with it, Node.js parses all root certificates at every start
        return environment

    def _select_arguments(self, words: list[str]) -> list[str]:
        return [word for word in words[3 if words[:2] == ["go", "run"] else 1 :] if not word.endswith(".go")]


def is_go_binary(path: str) -> bool:
    return os.path.isfile(path) and os.access(path, os.R_OK) and b"\xff Go buildinf:" in Path(path).read_bytes()


def find_go_words(words: list[str]) -> list[str]:
    """Return the sources and the arguments of a Go program, or nothing if this is another command."""
    if words[:2] == ["go", "run"]:
        return words[2:]
    is_source = os.path.exists(words[0]) and (words[0].endswith(".go") or any(Path(words[0]).glob("*.go")))
    return words if is_source else []


def resolve_go(words: list[str]) -> Runtime:
    go = require_tool("go", "Go nodes", "Go 1.21 or later")
    node, _ = find_node("node", "Go nodes, which run as WebAssembly")
    directory, sources, arguments = _split_go_words(words)
    version = run_tool([go, "env", "GOVERSION"], directory).removeprefix("go")
    require_version("go", version, (1, 21))
    module = _build_for_wasi(go, directory, sources)
    command = (node, str(SHIMS_DIR / "wasi.cjs"), module, *arguments)
    return GoRuntime(command, module, version)


def build_go_executable(words: list[str]) -> list[str]:
    """Build a program for the native runtime, and return its command line."""
    directory, sources, arguments = _split_go_words(words)
    return [_build_go([require_tool("go", "Go nodes", "Go"), "build"], directory, sources, "elf"), *arguments]


def _split_go_words(words: list[str]) -> tuple[str, list[str], list[str]]:
    """Return the directory in which to build, the sources, and the program's arguments."""
    source_count = next((index for index, word in enumerate(words) if not word.endswith(".go")), len(words)) or 1
    sources, arguments = words[:source_count], words[source_count:]
    if os.path.isdir(sources[0]):
        return sources[0], ["."], arguments
    if os.path.isfile(sources[0]):
        return os.path.dirname(os.path.abspath(sources[0])), list(map(os.path.abspath, sources)), arguments
    return os.getcwd(), sources, arguments


def _build_for_wasi(go: str, directory: str, sources: list[str]) -> str:
    list_packages = [go, "list", "-e", "-deps", "-f"]
    _check_go_sources(run_tool([*list_packages, _GO_LISTING, *sources], directory, _WASI))
    options = ["-trimpath"]
    # Many nodes log with a version of logrus whose terminal check has only its common half for WASI.
    if run_tool([*list_packages, _LOGRUS_LISTING, *sources], directory, _WASI).count("terminal_check_") == 1:
        options.append("-tags=nacl")  # selects the check for platforms without terminals
    try:
        return _build_go([go, "build", *options], directory, sources, "wasm")
    except EnvironmentFailed as error:
        raise UsageError(f"{error}; the program must build with GOOS=wasip1, or else {USE_NATIVE}") from None


def _build_go(command: list[str], directory: str, sources: list[str], kind: Literal["wasm", "elf"]) -> str:
    """Build a program, and return its path in the cache."""
    cache = create_build_cache(kind)
    build_dir = tempfile.mkdtemp(dir=cache)
    with remove_on_exit(Path(build_dir)):
        built = Path(build_dir, f"node.{kind}")
        variables = (_WASI if kind == "wasm" else {}) | {"GOTMPDIR": build_dir}
        run_tool([*command, "-buildvcs=false", "-o", str(built), *sources], directory, variables)
        content = built.read_bytes()
        if not content.startswith((b"\0asm", b"\x7fELF")):
            raise UsageError(f"{directory} is not a Go program; pass the directory of its main package")
        name = Path(directory, sources[0]).resolve().stem[:40]  # reports and repro files show it
        program = built.replace(cache / f"{name}-{hashlib.sha256(content).hexdigest()[:10]}.{kind}")
    for old in sorted(cache.glob(f"*.{kind}"), key=os.path.getmtime)[:-_CACHED_BUILDS_MAX]:
        old.unlink(missing_ok=True)
    return str(program)


def _check_go_sources(listing: str) -> None:
    """Raise `UsageError` if the program uses a feature that builds for WASI, but does not work there."""
    for line in listing.splitlines():
        if feature := _REFUSED_GO_IMPORTS.get(line):
            advice = GoRuntime.advise_on_refusal(feature)
            raise UsageError(f"the program imports {line}, but {feature} cannot be simulated; {advice}")
        if os.path.isabs(line) and b"os.Getpid()" in Path(line).read_bytes():
            raise UsageError(
                f"{os.path.basename(line)} calls os.Getpid, which would return the same number in every simulated "
                f"node; use the node's ID instead, {USE_NATIVE}"
            )
