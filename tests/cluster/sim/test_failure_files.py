"""A command never replaces or deletes the repro of another failure."""

import json
import re

import pytest

from cluster.sim.repros.failure_files import FailureFiles


def encode(faults, check="acked", command="node.py", time_us=0):
    setup = {"faults": faults, "duration_us": time_us, "options": {"baseline": {"trial_us": time_us}}}
    document = {"program": {"command": command}, "finding": {"check": check}, "setup": setup}
    return json.dumps({"format": "faultline repro 9", **document}, indent=2).encode() + b"\n"


def read_files(folder):
    return {
        path.name: re.sub(rb',\n  "faultline checksum": "\w+"', b"", path.read_bytes()) for path in folder.iterdir()
    }


def sweep(folder, first, shrunk):
    files = FailureFiles()
    draft = files.save(folder / "a.json", first)
    return files.save(folder / "a.json", shrunk, str(draft)).name


@pytest.mark.parametrize("other", [encode([2]), encode([1], check="lost"), encode([1], command="other.py")])
def test_each_failure_has_one_file(tmp_path, other):
    newer = encode([1], time_us=1)
    names = [sweep(tmp_path, encode([1, 2]), shrunk) for shrunk in (encode([1]), other, newer, other)]
    assert names == ["a.json", "a.2.json", "a.json", "a.2.json"]
    assert read_files(tmp_path) == {"a.json": newer, "a.2.json": other}


def test_repro_of_an_earlier_command_is_neither_shrunk_nor_merged_away(tmp_path):
    FailureFiles().save(tmp_path / "a.json", encode([1, 2]))
    assert sweep(tmp_path, encode([1, 2]), encode([1])) == "a.2.json"
    files = FailureFiles()
    files.discard(str(files.save(tmp_path / "a.json", encode([1]))))
    files.discard(str(files.save(tmp_path / "a.json", encode([3]))))
    assert read_files(tmp_path) == {"a.json": encode([1, 2]), "a.2.json": encode([1])}


def test_merging_keeps_a_file_that_two_failures_share(tmp_path):
    files = FailureFiles()
    files.save(tmp_path / "a.json", encode([1]))
    files.discard(str(files.save(tmp_path / "a.json", encode([1]))))
    assert read_files(tmp_path) == {"a.json": encode([1])}


def test_repro_avoids_the_name_of_a_foreign_page(tmp_path):
    (tmp_path / "a.html").write_text("mine")
    assert sweep(tmp_path, encode([1, 2]), encode([1])) == "a.2.json"


def test_repro_with_a_note_is_not_replaced_by_the_same_failure(tmp_path):
    path = FailureFiles().save(tmp_path / "a.json", encode([1]))
    edited = path.read_text().replace('"program"', '"note": "mine",\n  "program"')
    path.write_text(edited)
    assert FailureFiles().save(path, encode([1])).name == "a.2.json"
    assert path.read_text() == edited
