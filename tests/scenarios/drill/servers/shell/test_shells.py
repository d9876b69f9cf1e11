"""Which running drill `drill --shell` opens."""

import pytest

from cluster.core.errors import UsageError
from cluster.processes import rundir
from scenarios.drill.servers.shell.shells import find_drill


def test_drill_of_the_same_environment_takes_precedence(tmp_path, monkeypatch):
    other, own, second = (tmp_path / name for name in ("other/a", "own/b", "own/c"))
    for seed, run_dir in enumerate((other, own, second)):
        run_dir.mkdir(parents=True)
        (run_dir / "drill-seed").write_text(str(seed))
    running = [other, own]
    monkeypatch.setattr(rundir, "base_dir", lambda: own.parent)
    monkeypatch.setattr(rundir, "list_running", lambda base, others: running)
    assert (find_drill(None), find_drill(0)) == (own, other)
    running.append(second)
    with pytest.raises(UsageError, match="choose one drill with --seed"):
        find_drill(None)
