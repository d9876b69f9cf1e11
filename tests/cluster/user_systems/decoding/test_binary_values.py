"""What remains of pickles, msgpack values and long jobs."""

import base64
import json
import pickle  # allow(execution): the tests only write pickles
import random
import uuid
import zlib

import msgspec

from cluster.user_systems.decoding.redis_commands import describe_command
from cluster.user_systems.decoding.values import VALUE_CHARS_MAX, format_value, is_whole


def serialize(value):
    pickles = [pickle.dumps(value, protocol) for protocol in range(6)]
    return [*pickles, base64.b64encode(pickles[-1]), msgspec.msgpack.encode(value)]


def test_ids_are_whole_words_beside_opcodes_and_lengths():
    long_id = "k7" * 25  # its length is the character "2"
    for data in serialize({"args": ["P702", 55, long_id, 70001]}):
        assert format_value(data) == f"<binary args P702 55 {long_id} 70001>"


def test_id_survives_in_a_long_or_cut_value():
    order = uuid.UUID(int=7 << 120)
    job = {"note": [letter * 9 for letter in "ghijklmnopqrstuvw"], "order": order, "file": "x" * 9000}
    for data in serialize(job):
        text = format_value(data[:4000])
        assert str(order) in text.split()
        assert len(text) <= VALUE_CHARS_MAX


def test_secret_after_its_name_is_masked():
    for secret in ("made-up", b"made-up", ["a", "made-up"], ("a", "made-up"), {"a": "made-up"}):
        for data in serialize([{"password": None, "id": "P702"}, {"password": secret}]):
            assert format_value(data) == "<binary password id P702 password ***>"


def test_pickle_is_not_run(tmp_path):
    assert format_value(f"cos\nmkdir\np0\n(V{tmp_path}/ran\ntR.".encode()).startswith("<binary")
    assert not (tmp_path / "ran").exists()


def test_unknown_format_keeps_its_text_and_noise_keeps_nothing():
    assert format_value(b"\0\4P702\0\x08password\0made\xc3\xa9-up-too") == "<binary P702 password ***>"
    rng = random.Random(0)
    noise = [b"\x93" + rng.randbytes(size) for size in (16, 64, 1000) * 100]
    noise += map(zlib.compress, serialize({"orders": ["P702"] * 20}))
    assert set(map(format_value, noise)) == {"<binary>"}


def test_binary_key_has_one_shape():
    assert describe_command([b"GET", pickle.dumps("ann")])[:2] == ("GET <binary ann>", "GET <binary>")


def test_omission_leaves_a_mark():
    for data in (pickle.dumps(["a", 1.5]), b"a" + b" " * 3000 + b"P702"):
        assert not is_whole(format_value(data))


def test_long_job_keeps_its_arguments():
    celery = {
        "body": "x" * 3000,
        "content-type": "application/json",
        "headers": {"task": "ship", "id": "5a", "argsrepr": "()", "kwargsrepr": "{'o': 'P7'}"},
    }
    assert (
        format_value(json.dumps(celery).encode()) == """{"task": "ship", "kwargsrepr": "{'o': 'P7'}", "id": "5a", …}"""
    )
    dramatiq = {"actor_name": "ship", "args": ["x" * 200, [{"o": "P7", "token": "made-up"}]], "kwargs": {}}
    assert format_value(json.dumps(dramatiq).encode()) == '{"actor_name": "ship", "args": [o P7 token *** …], …}'
