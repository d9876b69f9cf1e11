"""The planted bugs, and the benchmark that searches for them."""

import pytest

from tui.tools.bench.planted_bugs import load_bugs


@pytest.mark.parametrize("name", load_bugs())
def test_planted_bug_applies_to_its_example(name, tmp_path):
    bug = load_bugs()[name]
    source = bug.write_program(tmp_path).read_text()
    compile(source, name, "exec")
    assert all(new in source for _, new in bug.edits)
