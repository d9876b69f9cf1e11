"""Recognizes the language of the user's program, and decides how to launch it in virtual time."""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import tempfile
import zlib
from collections.abc import Sequence
from pathlib import Path
from typing import Final, Literal

import msgspec

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.external.lab.options import PYTHON_NAME, add_interpreter, resolve_command, user_python_path
from cluster.external.sim.runtimes.native.build import explain_unavailable
from cluster.external.sim.runtimes.native.settings import RUNTIME_VERSION
from cluster.external.sim.runtimes.toolchain import capture_output, create_build_cache
from cluster.processes.cleaner import remove_on_exit

SHIMS_DIR: Final = Path(__file__).with_name("shims")
SHIM_VERSION: Final = 3  # increase it when a change to a shim can change a trace
USE_OWN: Final = "run it in real time with faultline own"
USE_NATIVE: Final = f"try --runtime native on x86-64 Linux, or {USE_OWN}"

_PYTHON_PROBE: Final = "import sys; print('%d.%d.%d %s' % (sys.version_info[:3] + (sys.executable,)))"
_NODE_NAME: Final = re.compile(r"node(js)?(-?[0-9]{2})?")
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
_BUILD_TOOLS: Final = ("cargo", "mvn", "mvnw", "gradle", "gradlew", "lein")  # their locks and caches are shared


class Runtime(msgspec.Struct, frozen=True):
    """How to launch a program in virtual time.

    Attributes:
        name: "python", "node", "go", "native" or "protocol". A program of the last kind must either speak tick/idle,
            or be a wrapper that starts Python or Node.js.
        program: The path of the main script or the executable, or "" if there is none, as with `python -m`.
    """

    name: str
    version: str
    shim_version: int
    command: tuple[str, ...]
    program: str
    cwd: str


def resolve_runtime(argv: Sequence[str]) -> Runtime:
    """Return the runtime for a command line as the user typed it. This builds a Go program.

    Raise `UsageError` if the program is missing or unsupported, and `EnvironmentFailed` if its toolchain is missing.
    """
    words = list(argv)
    if not words or not words[0]:
        raise UsageError("no program given; for example: faultline sim ./node.py -w echo")
    if go_words := _find_go_words(words):
        return _resolve_go(go_words)
    interpreter, *arguments = add_interpreter(words)
    name = os.path.basename(interpreter)
    if PYTHON_NAME.fullmatch(name):
        return _resolve_python(interpreter, arguments)
    if _is_node_js(interpreter, arguments):
        path, version = _find_node(interpreter, "JavaScript nodes")
        return Runtime("node", version, SHIM_VERSION, (path, *arguments), _find_script(arguments), os.getcwd())
    command = tuple(map(os.fsdecode, resolve_command(words)))
    program = _find_script(command) or shutil.which(command[0]) or ""
    return Runtime("protocol", "", 0, command, program, os.getcwd())


def resolve_native(argv: Sequence[str]) -> Runtime:
    """Return the native runtime for a command line. Raise `UsageError` if it cannot work here."""
    words = list(argv)
    if reason := explain_unavailable():
        alternative = "pass its source directory, or " if _is_go_binary(words[0]) else ""
        raise UsageError(f"{os.path.basename(words[0])} cannot be simulated here: {reason}; {alternative}{USE_OWN}")
    if os.path.basename(words[0]) in _BUILD_TOOLS:
        raise UsageError(f"every node would run {words[0]}; build the program first, and pass its executable or JAR")
    if go_words := _find_go_words(words):
        directory, sources, arguments = _split_go_words(go_words)
        words = [_build_go([_require_tool("go", "Go nodes", "Go"), "build"], directory, sources, "elf"), *arguments]
    elif not os.access(words[0], os.X_OK):
        words = add_interpreter(words)
    command = tuple(map(os.fsdecode, resolve_command(words)))
    executable = os.path.abspath(shutil.which(command[0]) or command[0])
    program = _find_script(command) or executable
    return Runtime("native", "", RUNTIME_VERSION, (executable, *command[1:]), program, os.getcwd())


def _is_go_binary(path: str) -> bool:
    return os.path.isfile(path) and os.access(path, os.R_OK) and b"\xff Go buildinf:" in Path(path).read_bytes()


def has_shim(argv: Sequence[str]) -> bool:
    """Return whether a command line runs Python, Node.js or Go source code. This starts no process."""
    interpreter, *arguments = add_interpreter(list(argv))
    is_python = PYTHON_NAME.fullmatch(os.path.basename(interpreter)) is not None
    return is_python or _is_node_js(interpreter, arguments) or list(argv[:2]) == ["go", "run"]


def list_arguments(argv: Sequence[str], runtime: Runtime) -> list[str]:
    """Return the program's own arguments, without directories. `argv` may come from another machine.

    The interpreter, its options and the main file's name are omitted.
    """
    words = [os.path.basename(word.rstrip("/")) for word in argv]
    if runtime.name == "go":
        return [word for word in words[3 if words[:2] == ["go", "run"] else 1 :] if not word.endswith(".go")]
    for index, word in enumerate(words):
        if word == os.path.basename(runtime.program) or word.endswith((".py", ".js", ".cjs", ".mjs", ".ts")):
            return words[index + 1 :]
        if word in ("-m", "-c", "-e") and runtime.name not in ("protocol", "native"):
            return words[index:]
    has_interpreter = words and (PYTHON_NAME.fullmatch(words[0]) or _NODE_NAME.fullmatch(words[0]))
    return words[2 if has_interpreter else 1 :]


def build_environment(runtime: Runtime, node: str) -> dict[str, str]:
    """Return a node's environment. It loads the Python or Node.js shim, even if a wrapper starts the interpreter."""
    node_options = "--trace-sigint"  # prints the stack of a hung node
    inherited = dict(os.environ)
    if runtime.name == "go":
        inherited.pop("NODE_EXTRA_CA_CERTS", None)  # with it, Node.js parses all root certificates at every start
    else:
        node_shim = msgspec.json.encode(str(SHIMS_DIR / "node.cjs")).decode()
        node_options += f" --require {node_shim} {os.environ.get('NODE_OPTIONS', '')}"
    return {
        **inherited,
        "FAULTLINE_NODE": node,
        "PYTHONPATH": os.pathsep.join(filter(None, (str(SHIMS_DIR), os.fsdecode(user_python_path())))),
        # Real processes hash strings differently, and one shared value would hide bugs in sharding.
        "PYTHONHASHSEED": str(zlib.crc32(node.encode())),
        "NODE_OPTIONS": node_options,
        "UV_THREADPOOL_SIZE": "1",  # Node.js then completes file operations in the order in which they began
    }


def describe_unsupported(runtime: Runtime) -> str:
    """Explain why a program without a shim did not report that it was idle."""
    name = os.path.basename(runtime.program or runtime.command[0])
    return f"{name} does not speak tick/idle, and only Python, Node.js and Go source code have a shim; {USE_NATIVE}"


def advise_on_refusal(feature: str) -> str:
    """Return what to do about a feature that a shim cannot simulate."""
    return USE_OWN if "socket" in feature else USE_NATIVE


def _is_node_js(interpreter: str, arguments: Sequence[str]) -> bool:
    """Distinguish Node.js from a user's executable that is also called `node`."""
    name = os.path.basename(interpreter)
    if not _NODE_NAME.fullmatch(name):
        return False
    is_file = os.path.isfile(interpreter) and os.access(interpreter, os.R_OK)
    if not is_file or interpreter == shutil.which(name) or (interpreter == name and arguments):
        return True
    content = Path(interpreter).read_bytes()
    return content.startswith(b"#!") or b"libnode" in content or b"NODE_OPTIONS" in content


def _find_go_words(words: list[str]) -> list[str]:
    """Return the sources and the arguments of a Go program, or nothing if this is another command."""
    if words[:2] == ["go", "run"]:
        return words[2:]
    is_source = os.path.exists(words[0]) and (words[0].endswith(".go") or any(Path(words[0]).glob("*.go")))
    return words if is_source else []


def _find_script(words: Sequence[str]) -> str:
    return next((os.path.abspath(word) for word in words if os.path.isfile(word)), "")


def _resolve_python(interpreter: str, arguments: list[str]) -> Runtime:
    for argument in arguments:
        if not argument.startswith("-") or argument in ("-m", "-c"):
            break
        if re.fullmatch(r"-[a-zA-Z]*[IES][a-zA-Z]*", argument) and argument[1] not in "WX":
            raise UsageError(f"python {argument} would not load the simulator's shim; remove the option, {USE_NATIVE}")
    # The probe also bypasses launchers such as pyenv's, which take longer than the interpreter itself.
    path = _require_tool(interpreter, "Python nodes", "Python 3.9 or later")
    version, _, executable = _run_tool([path, "-c", _PYTHON_PROBE]).splitlines()[-1].partition(" ")
    _require_version(interpreter, version, (3, 9))
    return Runtime("python", version, SHIM_VERSION, (executable, *arguments), _find_script(arguments), os.getcwd())


def _find_node(interpreter: str, subject: str) -> tuple[str, str]:
    """Return the path and version of Node.js."""
    path = _require_tool(interpreter, subject, "Node.js 18 or later")
    version, _, executable = _run_tool([path, "-p", "process.versions.node + ' ' + process.execPath"]).partition(" ")
    _require_version(interpreter, version, (18,))
    return executable, version


def _split_go_words(words: list[str]) -> tuple[str, list[str], list[str]]:
    """Return the directory in which to build, the sources, and the program's arguments."""
    source_count = next((index for index, word in enumerate(words) if not word.endswith(".go")), len(words)) or 1
    sources, arguments = words[:source_count], words[source_count:]
    if os.path.isdir(sources[0]):
        return sources[0], ["."], arguments
    if os.path.isfile(sources[0]):
        return os.path.dirname(os.path.abspath(sources[0])), list(map(os.path.abspath, sources)), arguments
    return os.getcwd(), sources, arguments


def _resolve_go(words: list[str]) -> Runtime:
    go = _require_tool("go", "Go nodes", "Go 1.21 or later")
    node, _ = _find_node("node", "Go nodes, which run as WebAssembly")
    directory, sources, arguments = _split_go_words(words)
    version = _run_tool([go, "env", "GOVERSION"], directory).removeprefix("go")
    _require_version("go", version, (1, 21))
    module = _build_for_wasi(go, directory, sources)
    command = (node, str(SHIMS_DIR / "wasi.cjs"), module, *arguments)
    return Runtime("go", version, SHIM_VERSION, command, module, os.getcwd())


def _build_for_wasi(go: str, directory: str, sources: list[str]) -> str:
    list_packages = [go, "list", "-e", "-deps", "-f"]
    _check_go_sources(_run_tool([*list_packages, _GO_LISTING, *sources], directory, _WASI))
    options = ["-trimpath"]
    # Many nodes log with a version of logrus whose terminal check has only its common half for WASI.
    if _run_tool([*list_packages, _LOGRUS_LISTING, *sources], directory, _WASI).count("terminal_check_") == 1:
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
        _run_tool([*command, "-buildvcs=false", "-o", str(built), *sources], directory, variables)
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
            raise UsageError(
                f"the program imports {line}, but {feature} cannot be simulated; {advise_on_refusal(feature)}"
            )
        if os.path.isabs(line) and b"os.Getpid()" in Path(line).read_bytes():
            raise UsageError(
                f"{os.path.basename(line)} calls os.Getpid, which would return the same number in every simulated "
                f"node; use the node's ID instead, {USE_NATIVE}"
            )


def _require_tool(name: str, subject: str, requirement: str) -> str:
    path = shutil.which(name)
    if path is None:
        raise EnvironmentFailed(f"{name} was not found; install {requirement} to simulate {subject}")
    return os.path.abspath(path)


def _require_version(name: str, version: str, oldest: tuple[int, ...]) -> None:
    if tuple(map(int, re.findall(r"\d+", version))) < oldest:
        needed = ".".join(map(str, oldest))
        raise EnvironmentFailed(f"{name} is version {version}, but simulation needs {needed} or later; {USE_OWN}")


def _run_tool(command: list[str], cwd: str | None = None, variables: dict[str, str] | None = None) -> str:
    """Return a command's output. Raise `EnvironmentFailed` with its first error message if it fails."""
    status, output, errors = capture_output(command, cwd, variables)
    if status != 0:
        messages = (line.strip() for line in errors.splitlines() if not line.startswith(("#", "go: downloading")))
        name = f"{os.path.basename(command[0])} {command[1]}"
        raise EnvironmentFailed(f"{name} failed: {next(filter(None, messages), f'exit code {status}')}")
    return output.strip()
