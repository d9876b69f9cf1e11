"""Which arguments of a Redis command are masked."""

import pytest

from cluster.user_systems.decoding.redis_commands import describe_command
from cluster.user_systems.decoding.values import format_value, remove_ids
from tests.cluster.user_systems.decoding.conversations import Recorder, resp


def test_only_the_values_of_a_secret_key_or_field_are_masked():
    for text in (
        "SET token:a+b@example.com *** EX 60 NX",
        "SET token:U1 *** IFEQ *** EX 60",
        "SET token:U1 *** ifne *** GET",
        "SET lock:U1 new IFEQ old",
        "CONFIG SET primaryauth *** maxmemory 1",
        "SETEX token:U1 60 ***",
        "PSETEX otp:U1 60000 ***",
        "HSET passwords U1 *** U2 ***",
        "HMSET user:1 kind password name ann password *** age 7",
        "HMGET user:1 password name",
        "MSET token:U1 *** name:U1 ann",
        "MSETEX 2 token:U1 *** name:U1 ann EX 60",
        "RPUSH tokens *** ***",
        "RPUSH jobs reset_password U1",
        "XADD secrets MAXLEN ~ 10 * U1 *** U2 ***",
        "XADD events * token *** user U1",
        "ZADD secrets NX 5 *** 6 ***",
        "DEL token:U1 token:U2",
        "EXPIRE otp:U1 60",
        "JSON.SET user:1 $.password ***",
    ):
        assert describe_command(text.replace("***", "made-up").encode().split())[0] == text


def test_script_argument_and_random_field_of_a_secret_key_are_masked():
    assert describe_command(b"FCALL f 2 token:U1 n made-up".split())[0] == "FCALL f token:U1 n ***"
    assert describe_command([b"HGET", b"tokens", b"a7" * 16])[0] == "HGET tokens ***"


@pytest.mark.parametrize("prefix", ["session:", "app:sess:", "PHPREDIS_SESSION:", "spring:session:sessions:", "otp:"])
@pytest.mark.parametrize("value", ["a7" * 8, "kQzXYw_bn-RtUvwx", "0e4f0c1a-9d0b-4c7e-8a55-abcdefabcdef"])
def test_generated_part_of_a_session_key_is_masked_and_keeps_its_shape(prefix, value):
    key = f"{prefix}{value}:cart"
    assert describe_command([b"GET", key.encode()])[0] == f"GET {prefix}***:cart"
    assert remove_ids(format_value(key.encode())) == remove_ids(key)


@pytest.mark.parametrize(
    "key",
    ["session:1042", "session:shoppingCarts", "session:user_profile_42", "order:" + "a7" * 8, "obsess:" + "7" * 20],
)
def test_other_key_is_shown(key):
    assert format_value(key.encode()) == key


@pytest.mark.parametrize(
    ("name", "number", "is_masked"),
    [
        ("token", "493027", True),
        ("access_token", "49302718465019283746", True),
        ("unlock_token", "493027", True),
        ("token", "33", False),
        ("fencing_token", "1767225600000000", False),
        ("lock:orders:token", "1767225600000000", False),
        ("max_tokens", "128000", False),
    ],
)
def test_token_of_digits_is_masked_unless_it_orders_or_counts(name, number, is_masked):
    shown = "***" if is_masked else number
    assert describe_command([b"SET", name.encode(), number.encode()])[0] == f"SET {name} {shown}"
    if ":" not in name:
        assert format_value(f'{{"{name}": {number}}}'.encode()) == f'{{"{name}": {shown}}}'


def test_secret_field_that_is_read_in_a_transaction_is_masked_in_its_result():
    recorder = Recorder()
    for command, result in (
        ("HGET user:1 password", "[***]"),
        ("HGET user:1 name", "[ann]"),
        ("HGETDEL user:1 FIELDS 1 password", "[***]"),
        ("HMSET user:1 password made-up", "[ann]"),
    ):
        sent = resp("MULTI") + resp(*command.split()) + resp("EXEC")
        records = recorder.talk(sent, b"+OK\r\n+QUEUED\r\n" + resp("ann"))
        assert records[-1].result == result
