"""Each kind of table entry, tried on a small package that exists only in these tests."""

import copy
import importlib
import inspect
import runpy
import sys
from unittest import mock

import msgspec
import pytest

from cluster import compat
from cluster.compat import index, table
from cluster.compat.__main__ import InvalidEntry, render_index
from cluster.compat.patches import to_current
from cluster.compat.table import Call

FILES = {
    "__init__.py": "from cluster import compat\ncompat.install(__name__)\n",
    "storage/__init__.py": "from shop.storage.log import Log, append\n__all__ = ['Log']\n",
    "storage/log.py": """
import enum

import msgspec

LIMIT = 3

def append(record, *, sync=False):
    return record, sync

async def flush(timeout_ms):
    return timeout_ms

def read_limit():
    return LIMIT

class Full(Exception):
    def __init__(self, size):
        self.size = size

class Log:
    def __init__(self, path, rng=None):
        self.path = path
        self.rng = rng

    def truncate(self, index):
        return self.path, index

    def clear(self):
        return self.truncate(0)

    @classmethod
    def open(cls, path):
        return cls(path)

class State(enum.Enum):
    OPEN = 1

class Record(msgspec.Struct, frozen=True):
    term: int
    checksum: int = 0
    payload: str = ""
""",
}


@pytest.fixture
def configure(tmp_path, monkeypatch):
    """Return a function that replaces the table, regenerates the index and prepares the package `shop` for import."""
    for name, text in FILES.items():
        file = tmp_path / "shop" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(compat, "_hooked_packages", set(compat._hooked_packages))

    def forget_package():
        for name in [name for name in sys.modules if name.partition(".")[0] == "shop"]:
            del sys.modules[name]

    def set_table(**sections):
        for section in ("MODULES", "NAMES", "MEMBERS", "CALLS"):
            monkeypatch.setattr(table, section, sections.get(section.lower(), {}))
        file = tmp_path / "generated.py"
        file.write_text(render_index())
        generated = runpy.run_path(str(file))
        monkeypatch.setattr(index, "MEMBERS", generated["MEMBERS"])
        monkeypatch.setattr(index, "KEYWORDS", generated["KEYWORDS"])
        forget_package()

    yield set_table
    forget_package()


def test_moved_module_supports_every_form_of_import(configure):
    configure(modules={"shop.journal": "shop.storage.log"})
    import shop.journal
    from shop import journal
    from shop.journal import Log
    from shop.storage import log

    assert shop.journal.Log is journal.Log is Log is log.Log
    assert {"Log", "append"} <= set(journal.__all__)


def test_moved_module_is_found_as_attribute_of_its_package(configure):
    configure(modules={"shop.journal": "shop.storage.log"})
    from shop import journal

    assert journal.LIMIT == 3


def test_patch_through_old_path_reaches_current_module(configure):
    configure(modules={"shop.journal": "shop.storage.log"})
    from shop.storage.log import read_limit

    with mock.patch("shop.journal.LIMIT", 9):
        assert read_limit() == 9
    assert read_limit() == 3


def test_moved_package_does_not_execute_its_modules_twice(configure):
    configure(modules={"shop.disk": "shop.storage"}, names={"shop.disk.log:Book": "Log"})
    from shop.disk import log
    from shop.disk.log import Log
    from shop.storage import Log as CurrentLog

    assert Log is log.Book is CurrentLog
    assert importlib.util.find_spec("shop.disk.never") is None


@pytest.mark.parametrize("path", ["shop.disk", "shop.drive", "shop.start"])
def test_moved_program_runs_under_its_old_path(path, configure, tmp_path):
    (tmp_path / "shop/storage/__main__.py").write_text("import sys\nsys.exit(__name__)")
    configure(modules={"shop.drive": "shop.disk", "shop.disk": "shop.storage", "shop.start": "shop.storage.__main__"})
    with pytest.raises(SystemExit, match=r"^__main__$"):
        runpy.run_module(path, run_name="__main__")


def test_folder_that_a_move_has_left_behind_still_forwards(configure, tmp_path):
    (tmp_path / "shop/disk/__pycache__").mkdir(parents=True)
    configure(modules={"shop.disk": "shop.storage"})
    from shop.disk import Log, log
    from shop.storage import Log as CurrentLog

    assert Log is log.Log is CurrentLog


def test_later_moves_and_renames_leave_earlier_entries_valid(configure):
    configure(
        modules={"shop.diary": "shop.journal", "shop.journal": "shop.storage.log"},
        names={"shop.diary:Notes": "Book", "shop.journal:Book": "Log"},
    )
    from shop.diary import Notes, append
    from shop.storage import log

    assert (Notes, append) == (log.Log, log.append)


def test_renamed_name_is_found_in_existing_module_and_package(configure):
    configure(names={"shop.storage.log:Book": "Log", "shop.storage:write": "shop.storage.log:append"})
    from shop.storage import write
    from shop.storage.log import Book, Log, append

    assert (Book, write) == (Log, append)


def test_unknown_names_fail_as_usual(configure):
    configure(modules={"shop.journal": "shop.storage.log"})
    with pytest.raises(ModuleNotFoundError, match=r"shop\.never"):
        importlib.import_module("shop.never")
    for path in ("shop", "shop.storage.log", "shop.journal"):
        with pytest.raises(AttributeError, match="never"):
            _ = importlib.import_module(path).never


def test_existing_module_and_name_take_precedence(configure):
    configure(modules={"shop.storage.log": "shop"}, names={"shop.storage.log:append": "flush"})
    from shop.storage.log import append

    assert append("x") == ("x", False)


def test_module_exists_ignores_old_paths(configure):
    configure(modules={"shop.journal": "shop.storage.log"})
    assert compat.module_exists("shop.storage")
    assert not compat.module_exists("shop.journal")
    importlib.import_module("shop.journal")
    assert not compat.module_exists("shop.journal")


def test_renamed_members(configure):
    configure(
        members={
            "shop.storage.log:Log.cut": "truncate",
            "shop.storage.log:Log.dice": "rng",
            "shop.storage.log:Log.opened": "open",
            "shop.storage.log:Record.data": "payload",
        }
    )
    from shop.storage.log import Log, Record

    log = Log.opened("a")
    assert log.cut(5) == Log.cut(log, 5) == ("a", 5)
    log.dice = 7
    assert (log.dice, log.rng) == (7, 7)
    assert Record(1, payload="x").data == "x"


def test_renamed_enum_member(configure):
    configure(members={"shop.storage.log:State.AJAR": "OPEN"})
    from shop.storage.log import State

    assert [State.AJAR] == [State["AJAR"]] == list(State)


def test_override_of_old_method_is_called_under_current_name(configure):
    configure(members={"shop.storage.log:Log.cut": "truncate"})
    from shop.storage.log import Log

    class Old(Log):
        def cut(self, index):
            return ("old", *super().cut(index))

    class Current(Old):
        def truncate(self, index):
            return ("current", *super().truncate(index))

    class Mixin:
        def cut(self, index):
            return ("mixin", *Log.cut(self, index))

    class Mixed(Mixin, Log):
        pass

    class Both(Log):
        def cut(self, index):
            return self.truncate(index)

        def truncate(self, index):
            return "both"

    assert Old("a").clear() == Old("a").cut(0) == ("old", "a", 0)
    assert Current("a").clear() == ("current", "old", "a", 0)
    assert Mixed("a").clear() == ("mixin", "a", 0)
    assert Both("a").clear() == "both"
    log = Log("a")
    with mock.patch.object(log, "cut", return_value="patched"):
        assert log.clear() == "patched"
    assert log.clear() == ("a", 0)


@pytest.mark.parametrize(
    ("member", "target", "advice"),
    [
        ("Log.dice", "rng", "now the attribute 'rng'; rename it"),
        ("Record.data", "payload", "now the attribute 'payload'; rename it"),
        ("Log.add", "shop.storage.log:append", "no longer calls; use the replacement that shop.storage.log:append"),
    ],
)
def test_override_that_cannot_be_called_is_rejected(member, target, advice, configure):
    configure(members={f"shop.storage.log:{member}": target})
    class_name, old_name = member.split(".")
    base = getattr(importlib.import_module("shop.storage.log"), class_name)
    with pytest.raises(TypeError, match=f"Mine overrides {member}, .*{advice}"):
        type(base)("Mine", (base,), {old_name: property(lambda self: 1)})


@pytest.mark.parametrize(
    ("path", "included", "excluded"),
    [("shop.storage", "Log", "append"), ("shop.storage.log", "append", "Diary"), ("shop.journal", "Diary", "never")],
)
def test_star_import_includes_old_names(path, included, excluded, configure, tmp_path):
    names = {"shop.storage:Book": "Log", "shop.storage.log:Book": "Log", "shop.journal:Diary": "Log"}
    configure(modules={"shop.journal": "shop.storage.log"}, names=names)
    (tmp_path / "user.py").write_text(f"from {path} import *")
    imported = runpy.run_path(str(tmp_path / "user.py"))
    assert imported.keys() & {"Book", included, excluded} == {"Book", included}


@pytest.mark.parametrize("path", ["shop.storage.log", "shop.journal"])
async def test_renamed_keywords(path, configure):
    configure(
        modules={"shop.journal": "shop.storage.log"},
        members={f"{path}:Log.cut": "truncate"},
        calls={
            f"{path}:append": Call(keywords={"durable": "sync"}),
            f"{path}:flush": Call(keywords={"patience": "timeout_ms"}),
            f"{path}:Log": Call(keywords={"dice": "rng"}),
            f"{path}:Log.cut": Call(keywords={"at": "index"}),
            f"{path}:Log.open": Call(keywords={"place": "path"}),
        },
    )
    module = importlib.import_module(path)
    assert module.append("x", durable=True) == module.append("x", sync=True) == ("x", True)
    assert "durable" in inspect.signature(module.append).parameters
    assert inspect.iscoroutinefunction(module.flush)
    assert await module.flush(patience=5) == 5
    assert module.Log("a", dice=7).rng == 7
    assert module.Log.open(place="a").cut(at=5) == ("a", 5)
    with pytest.raises(TypeError, match="multiple values"):
        module.append("x", durable=True, sync=False)


def test_exception_with_renamed_keyword_is_caught_under_its_old_name(configure):
    configure(
        names={"shop.storage.log:NoRoom": "Full"}, calls={"shop.storage.log:NoRoom": Call(keywords={"length": "size"})}
    )
    from shop.storage.log import Full, NoRoom

    assert NoRoom is Full
    assert NoRoom(length=4).size == 4


def test_struct_under_old_name_accepts_old_calls(configure):
    configure(
        names={"shop.storage.log:Line": "Record"},
        calls={"shop.storage.log:Line": Call(keywords={"data": "payload"}, positional="term data")},
    )
    from shop.storage.log import Line, Record

    assert Line(1, "x") == Line(1, data="x") == Record(1, 0, "x")
    assert isinstance(Record(1), Line)
    assert not isinstance(1, Line)
    assert msgspec.convert({"term": 1}, Line) == Record(1)
    with pytest.raises(TypeError, match="at most 2"):
        Line(1, "x", 3)
    with pytest.raises(TypeError, match="multiple values"):
        Line(1, "x", data="y")

    class Signed(Line, frozen=True):
        signature: str = ""

    assert isinstance(Signed(term=1, signature="s"), Record)


def test_released_struct_has_its_old_fields_and_passes_for_the_current_one(configure):
    configure(
        names={"shop.storage.log:Line": "Record"},
        calls={"shop.storage.log:Line": Call(keywords={"data": "payload"}, fields="term data")},
    )
    from shop.storage.log import Line, Record

    line = msgspec.structs.replace(Line(1), data="x")
    assert type(line) is Line
    assert msgspec.structs.asdict(line) == {"term": 1, "data": "x"}
    assert msgspec.convert({"term": 1, "data": "x"}, Line) == line
    assert copy.deepcopy(line) == line
    assert (line.payload, line.checksum, hasattr(line, "never")) == ("x", 0, False)
    assert isinstance(line, Record)
    assert isinstance(Record(1), Line)
    assert len({line, Record(1, payload="x")}) == 1
    assert line != Record(1, payload="y")
    assert type(to_current(line)) is type(Line(1, checksum=2, data="x")) is Record

    class Signed(Line, frozen=True):
        signature: str = ""

    assert (Signed(1, "x", "s").signature, Signed(1, data="x").payload) == ("s", "x")
    assert isinstance(Signed(1), Record)
    assert not isinstance(line, Signed)


def test_subclass_of_old_class_calls_old_constructor(configure):
    configure(
        names={"shop.storage.log:Book": "Log"},
        calls={"shop.storage.log:Book": Call(positional="rng", defaults={"path": "main"})},
    )
    from shop.storage.log import Book, Log

    class Diary(Book):
        def __init__(self):
            super().__init__(7)

    assert isinstance(Diary(), Log)
    assert vars(Diary()) == vars(Book(7)) == {"path": "main", "rng": 7}
    assert Book.open("a").path == "a"


@pytest.mark.parametrize(
    ("key", "call"),
    [
        ("shop.storage.log:Record", Call(keywords={"data": "payload"})),
        ("shop.storage.log:append", Call(positional="sync record")),
        ("shop.storage.log:append", Call(defaults={"record": ""})),
    ],
)
def test_entry_that_cannot_be_applied_is_rejected(key, call, configure):
    with pytest.raises(InvalidEntry, match=key):
        configure(calls={key: call})
