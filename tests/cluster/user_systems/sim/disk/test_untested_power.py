"""A power loss gives no verdict on the syncs that a shim cannot see."""

import subprocess
import sys
from pathlib import Path

import pytest

import faultline
from tests.cluster.user_systems.sim.disk import storage_node
from tests.programs import needs, require

pytestmark = pytest.mark.exhaustive

SCRIPT = "at 1 power all for 200ms"
# It declares what it needs, so that it builds without Python's headers.
EXTENSION = """
#include <unistd.h>
typedef struct { const char *name; void *function; int flags; const char *doc; } Method;
extern long PyLong_AsLong(void *);
extern void *PyLong_FromLong(long);
extern void *PyModule_Create2(void *, int);
static void *flush(void *self, void *fd) { return PyLong_FromLong(CALL(PyLong_AsLong(fd))); }
static Method methods[] = {{"flush", flush, 8, 0}, {0}};
static struct { long head[5]; const char *name, *doc; long size; Method *methods; void *rest[4]; } module = {
    {1}, "flusher", 0, -1, methods};
void *PyInit_flusher(void) { return PyModule_Create2(&module, 1013); }
"""


def simulate(*program, runtime="auto"):
    options = {"workload": "g-set", "nodes": 1, "duration": 3, "seeds": range(3)}
    return faultline.simulate(program=[sys.executable, *map(str, program)], script=SCRIPT, runtime=runtime, **options)


@pytest.mark.parametrize(
    ("storage", "runtime", "verdict"),
    [
        ("log", "auto", "pass"),
        ("sqlite", "auto", "vacuous"),
        # Without `synchronous = EXTRA`, SQLite does not sync the removal of its journal, so it can undo a commit.
        pytest.param("sqlite", "native", "violation", marks=needs("native")),
    ],
)
def test_sweep_passes_only_if_its_power_losses_could_lose_data(storage, runtime, verdict):
    result = simulate(storage_node.__file__, storage, runtime=runtime)
    assert (result.verdict, "--runtime native" in result.reason) == (verdict, verdict == "vacuous")


def build_library(path, source, *options):
    linking = ["-undefined", "dynamic_lookup"] if sys.platform == "darwin" else []
    command = [require("cc"), "-shared", "-fPIC", *linking, "-xc", "-", "-xnone", *options, "-o", path]
    subprocess.run(command, input=source, text=True, check=True)


def simulate_with(folder, statement):
    """Return the verdict on a node that runs `statement`, which replaces `os.fsync`."""
    source = Path(storage_node.__file__).read_text()
    (folder / "node.py").write_text(source.replace("import zlib", f"import zlib; {statement}"))
    return simulate(folder / "node.py", "log").verdict


@pytest.mark.parametrize(("call", "verdict"), [("fsync", "vacuous"), ("isatty", "violation")])
def test_sync_in_a_native_extension_is_not_reported_missing(tmp_path, call, verdict):
    build_library(tmp_path / "flusher.so", EXTENSION, f"-DCALL={call}")
    assert simulate_with(tmp_path, "import flusher; os.fsync = flusher.flush") == verdict


@pytest.mark.parametrize("loader", ["linker", "dlopen", "ctypes"])
def test_sync_in_a_shared_library_is_not_reported_missing(tmp_path, loader):
    library = tmp_path / "libstore.so"
    build_library(library, "#include <unistd.h>\nint save(int fd) { return fsync(fd); }")
    statement = "import flusher; os.fsync = flusher.flush"
    if loader == "linker":
        build_library(tmp_path / "flusher.so", f"int save(int);{EXTENSION}", "-DCALL=save", library)
    elif loader == "dlopen":  # as in a foreign function interface, the extension does not contain the library's name
        (tmp_path / "plugin").symlink_to(library)
        call = f'((int (*)(int))dlsym(dlopen("{tmp_path}/plugin", RTLD_NOW), "save"))'
        build_library(tmp_path / "flusher.so", f"#include <dlfcn.h>\n{EXTENSION}", f"-DCALL={call}")
    else:
        statement = f"import ctypes; os.fsync = ctypes.CDLL({str(library)!r}).save"
    assert simulate_with(tmp_path, statement) == "vacuous"
