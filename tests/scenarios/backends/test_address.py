"""Tests of URL parsing, and of the error messages for invalid URLs."""

from pathlib import Path

import pytest

from cluster.core.errors import UsageError
from scenarios.backends.address import ETCD, MQTT, REDIS, UrlFormat, parse_urls

FORMS = {"etcd": ETCD, "redis": REDIS, "mqtt": MQTT}

READ = [
    # Input -> normalized URL.
    ("etcd", "etcd://localhost:2379", "etcd://localhost:2379"),
    ("etcd", "ETCD://LocalHost:2379", "etcd://localhost:2379"),
    ("etcd", "  'etcd://h:1'  ", "etcd://h:1"),
    ("etcd", "“etcd://h:1”", "etcd://h:1"),
    ("etcd", "etcd://h", "etcd://h:2379"),
    ("etcd", "etcd://h:1/", "etcd://h:1"),
    ("etcd", "http://h:1", "etcd://h:1"),
    ("etcd", "https://h:1", "etcds://h:1"),
    ("etcd", "etcd://[::1]:1", "etcd://[::1]:1"),
    ("etcd", "etcd://[::1]", "etcd://[::1]:2379"),
    ("etcd", "etcd://a:1,b:2", "etcd://a:1 etcd://b:2"),
    ("etcd", "etcd://a:1, b:2, [::1]:3", "etcd://a:1 etcd://b:2 etcd://[::1]:3"),
    ("etcd", "etcd://a:1, etcd://b:2", "etcd://a:1 etcd://b:2"),
    ("etcd", "etcd://u:p%40%2C%3A%2F@a:1,b:2", "etcd://u:p%40%2C%3A%2F@a:1 etcd://u:p%40%2C%3A%2F@b:2"),
    ("etcd", "etcd://u:p@ss@h:1", "etcd://u:p%40ss@h:1"),
    ("redis", "redis://localhost", "redis://localhost:6379"),
    ("redis", "redis://:secret@h:1/3", "redis://:secret@h:1/3"),
    ("redis", "redis://u:s%25@h/0", "redis://u:s%25@h:6379/0"),
    ("redis", "redis://h:1?db=3", "redis://h:1?db=3"),
    ("redis", "rediss://h", "rediss://h:6379"),
    ("redis", "unix:///run/redis/r.sock?db=2", "unix:///run/redis/r.sock?db=2"),
    ("redis", "unix://u:p@/run/r.sock", "unix://u:p@/run/r.sock"),
    ("mqtt", "mqtt://u@h", "mqtt://u@h:1883"),
    ("mqtt", "mqtts://h", "mqtts://h:8883"),
]

REFUSED = [
    ("etcd", "", "expected a URL such as etcd://HOST:2379"),
    ("etcd", "localhost:2379", "expected a URL such as etcd://HOST:2379 (did you mean etcd://localhost:2379?)"),
    ("etcd", "etcd:2379", "expected a URL such as etcd://HOST:2379 (did you mean etcd://etcd:2379?)"),
    ("redis", "redis:/localhost", "expected a URL such as redis://HOST:6379 (did you mean redis://localhost?)"),
    ("redis", "redis//localhost:1/2", "expected a URL such as redis://HOST:6379 (did you mean redis://localhost:1/2?)"),
    (
        "redis",
        "redis:localhost:6379",
        "expected a URL such as redis://HOST:6379 (did you mean redis://localhost:6379?)",
    ),
    ("etcd", "ectd://h:1", "unsupported scheme ectd:// for etcd: expected etcd://HOST:2379"),
    ("redis", "http://h:1", "unsupported scheme http:// for Redis: expected redis://HOST:6379"),
    ("mqtt", "redis://h:1", "unsupported scheme redis:// for MQTT: expected mqtt://HOST:1883"),
    ("etcd", "etcd://h:", "missing port after h: expected etcd://HOST:2379"),
    ("etcd", "etcd://:2379", "missing host: expected etcd://HOST:2379"),
    ("etcd", "etcd://", "missing host: expected etcd://HOST:2379"),
    ("etcd", "etcd://a:1,,b:2", "missing host: expected etcd://HOST:2379"),
    ("etcd", "etcd://my host:1", "missing host: expected etcd://HOST:2379"),
    ("etcd", "etcd://u:p@h:http", "invalid port 'http': expected etcd://HOST:2379"),
    ("etcd", "etcd://u:p@h:70000", "invalid port '70000': expected etcd://HOST:2379"),
    ("etcd", "etcd://::1:2379", "an IPv6 address needs brackets: expected etcd://[::1]:2379"),
    ("etcd", "etcd://h:1/keys", "unexpected path in the URL of etcd: expected etcd://HOST:2379"),
    ("redis", "redis://h:1/first", "invalid database number after the /: expected redis://HOST:6379/0"),
    ("redis", "unix://run/r.sock", "expected unix:///PATH/OF/THE/SOCKET, with three slashes"),
    ("etcd", "etcd://@h:1", "missing user and password before the @: expected etcd://HOST:2379"),
    ("etcd", "etcd://h:1?cacert=/none", "cacert requires TLS: expected etcds://HOST:2379?cacert=FILE"),
    ("etcd", "etcds://h:1?cacert=/none/ca.pem", "cacert: file not found: /none/ca.pem"),
    (
        "etcd",
        "etcds://h:1?cacrt=x",
        "unknown option 'cacrt' (did you mean 'cacert'?): expected cacert, cert, key, cafile, ca",
    ),
]

# Errors must not echo any part of a password that contains these characters.
SECRETS = [
    ("redis", "redis://:sec/ret@h:1"),
    ("redis", "redis://u:sec/ret@h:1"),
    ("redis", "redis://u:sec#ret@h:1"),
    ("redis", "redis://u:sec?ret@h:1"),
    ("redis", "redis://u:sec?ret=1@h:1"),
    ("etcd", "etcd://u:se@cret@a:1,u:se@cret@b:1"),
    ("etcd", "u:secret@h:1"),
    ("etcd", "etcd:/u:secret@h:1"),
    ("redis", "redis://:sec/ret"),
    ("mqtt", "redis://u:secret@h:1"),
]


@pytest.mark.parametrize(("kind", "written", "taken"), READ)
def test_valid_address_is_normalized(kind: str, written: str, taken: str) -> None:
    urls = [address.url for address in parse_urls(FORMS[kind], written)]
    assert urls == taken.split()
    assert [address.url for url in urls for address in parse_urls(FORMS[kind], url)] == urls


@pytest.mark.parametrize(("kind", "written", "said"), REFUSED)
def test_invalid_address_error_shows_the_expected_format(kind: str, written: str, said: str) -> None:
    with pytest.raises(UsageError) as caught:
        parse_urls(FORMS[kind], written)
    assert str(caught.value) == said


def test_certificate_in_an_unknown_users_home_is_rejected() -> None:
    with pytest.raises(UsageError, match=r"cacert: file not found: .*/~nobody-has-this-name/ca.pem"):
        parse_urls(ETCD, "etcds://h:1?cacert=~nobody-has-this-name/ca.pem")


@pytest.mark.parametrize(("kind", "written"), SECRETS)
def test_error_contains_no_part_of_the_password(kind: str, written: str) -> None:
    with pytest.raises(UsageError) as caught:
        parse_urls(FORMS[kind], written)
    assert not any(part in str(caught.value) for part in ("sec", "ret", "cret"))


def test_credentials_are_decoded_once_and_omitted_from_the_location() -> None:
    (address,) = parse_urls(ETCD, "etcd://dr%20ill:p%2540@h:1")
    assert (address.user, address.password, address.endpoint) == ("dr ill", "p%40", "h:1")


@pytest.mark.parametrize("form", [ETCD, REDIS, MQTT])
def test_tls_file_paths_are_made_absolute(form: UrlFormat, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "my ca.pem").touch()
    monkeypatch.chdir(tmp_path)
    (address,) = parse_urls(form, f"{form.tls_scheme}://h:1?CAcert=my%20ca.pem")
    assert address.options == {form.file_options["cacert"]: str(tmp_path / "my ca.pem")}
    assert parse_urls(form, address.url) == (address,)
