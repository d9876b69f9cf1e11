"""Which arguments of a Redis command are masked."""

from cluster.user_systems.decoding.redis_commands import describe_command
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
