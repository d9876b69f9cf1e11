"""Compiled modules are used only if all match their sources and Python version, and only eligible ones are listed."""

import ast
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster.runtime import native
from tests.architecture.source import Source, release_sources, sources

pytestmark = pytest.mark.exhaustive


@pytest.fixture
def made(tmp_path: Path) -> tuple[Path, Path]:
    """Return a directory of fake compiled modules and the root of their sources."""
    root, folder = tmp_path / "root", tmp_path / "made"
    folder.mkdir()
    for module in native.MODULES:
        copy = root / native.source_path(module)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(native.ROOT / native.source_path(module), copy)
    files = {module: f"{module}.so" for module in (*native.MODULES, "group__mypyc")}
    for name in files.values():
        (folder / name).touch()
    (folder / native.MANIFEST).write_text(native.build_manifest(files, root))
    return folder, root


def test_up_to_date_build_is_used(made: tuple[Path, Path]) -> None:
    folder, root = made
    state, files = native.inspect_build(folder, root)
    assert state == native.USED
    assert set(files) == {*native.MODULES, "group__mypyc"}
    assert native.inspect_build(folder, native.ROOT) == (state, files)  # the location of the sources does not matter


def test_missing_build_is_not_an_error(tmp_path: Path) -> None:
    assert native.inspect_build(tmp_path, native.ROOT) == (native.NONE, {})


def test_one_changed_source_disables_the_build(made: tuple[Path, Path]) -> None:
    folder, root = made
    source = root / native.source_path("cluster.core.raft.log")
    source.write_bytes(source.read_bytes() + b"\n")
    assert native.inspect_build(folder, root) == (native.STALE, {})


def test_one_missing_source_or_module_disables_the_build(made: tuple[Path, Path]) -> None:
    folder, root = made
    (root / native.source_path("cluster.sim.world")).unlink()
    assert native.inspect_build(folder, root) == (native.STALE, {})
    (folder / "group__mypyc.so").unlink()
    assert native.inspect_build(folder, native.ROOT) == (native.STALE, {})


@pytest.mark.parametrize(
    "spoil",
    [
        lambda text: text.replace("for .", "for .cpython-27"),
        lambda text: text.replace("module cluster.core.raft.log ", "module cluster.core.raft.catalogue "),
        lambda text: text.replace("source cluster.core.raft.log ", "source cluster.core.raft.catalogue "),
        lambda text: text[: len(text) // 2],
        lambda text: "",
        lambda text: "\x00",
    ],
)
def test_mismatched_or_truncated_manifest_is_stale(made: tuple[Path, Path], spoil: object) -> None:
    folder, root = made
    assert callable(spoil)
    manifest = folder / native.MANIFEST
    manifest.write_text(spoil(manifest.read_text()))
    assert native.inspect_build(folder, root) == (native.STALE, {})


def test_binary_manifest_counts_as_missing(made: tuple[Path, Path]) -> None:
    folder, root = made
    (folder / native.MANIFEST).write_bytes(b"\x80\xff")
    assert native.inspect_build(folder, root) == (native.NONE, {})


def test_environment_variable_disables_or_locates_the_build(made: tuple[Path, Path]) -> None:
    folder, _ = made
    code = "from cluster.runtime import native; print(native.STATE, native.build_directory())"

    def said(switch: str) -> list[str]:
        environ = {**os.environ, "FAULTLINE_NATIVE": switch, "PYTHONPATH": str(native.ROOT)}
        return subprocess.run(
            [sys.executable, "-P", "-c", code], env=environ, capture_output=True, text=True, check=True
        ).stdout.split()

    assert said("0")[0] == native.OFF
    assert said(str(folder)) == [native.USED, str(folder)]
    assert said("1")[1].startswith(sys.prefix)


# ---- which modules can be compiled (see `MODULES`) -------------------------------------------------------------------


@pytest.fixture(scope="module", autouse=True)
def _release_sources() -> Iterator[None]:
    yield
    release_sources()


def _classes(source: Source) -> list[ast.ClassDef]:
    return [node for node in source.nodes if isinstance(node, ast.ClassDef)]


def _bases(found: ast.ClassDef) -> list[str]:
    return [ast.unparse(base).rpartition(".")[2] for base in found.bases]


def _compiled() -> list[Source]:
    files = {str(native.source_path(module)) for module in native.MODULES}
    return [source for source in sources("cluster/") if source.path in files]


def _interpreted() -> list[Source]:
    """Return the interpreted modules that may import from a compiled one."""
    files = {str(native.source_path(module)) for module in native.MODULES}
    imports = [f"from {module} import" for module in native.MODULES]
    return [
        source
        for source in sources("cluster/", "tui/", "scenarios/")
        if source.path not in files and source.mentions(*imports)
    ]


@pytest.mark.preflight
def test_every_listed_module_exists() -> None:
    assert len(_compiled()) == len(native.MODULES) == len(set(native.MODULES))


def _unfit(source: Source) -> list[str]:
    """Return the classes that mypyc would change: structs, and classes with keywords or decorators."""
    return [
        found.name for found in _classes(source) if found.keywords or found.decorator_list or "Struct" in _bases(found)
    ]


def _crossing(source: Source, *, compiled: bool) -> list[str]:
    """Return the classes that inherit across the boundary between compiled and interpreted modules."""
    origin = {
        alias.asname or alias.name: node.module or ""
        for node in source.nodes
        if isinstance(node, ast.ImportFrom)
        for alias in node.names
    }
    bases = [(found.name, origin.get(base, "")) for found in _classes(source) for base in _bases(found)]
    return [
        name for name, module in bases if module.startswith("cluster.") and (module in native.MODULES) is not compiled
    ]


def test_compiled_modules_define_no_structs_or_classes_with_options() -> None:
    wrong = {source.path: found for source in _compiled() if (found := _unfit(source))}
    assert not wrong, "these belong in a module beside"


def test_no_inheritance_between_compiled_and_interpreted_modules() -> None:
    wrong = {source.path: found for source in _compiled() if (found := _crossing(source, compiled=True))}
    wrong |= {source.path: found for source in _interpreted() if (found := _crossing(source, compiled=False))}
    assert not wrong


def test_eligibility_rules_detect_violations() -> None:
    record = Source.of(
        "cluster/x.py", "class Held(msgspec.Struct):\n    token: int\nclass Role(Base, frozen=True): pass"
    )
    assert _unfit(record) == ["Held", "Role"]
    heir = Source.of("cluster/x.py", "from cluster.sim.workload.clients import Client\nclass Auditor(Client): pass")
    assert _crossing(heir, compiled=False) == ["Auditor"]
    assert not _crossing(heir, compiled=True)
    stray = Source.of(
        "cluster/x.py", "from cluster.check.invariants.monitor import Monitor\nclass Light(Monitor): pass"
    )
    assert _crossing(stray, compiled=True) == ["Light"]
