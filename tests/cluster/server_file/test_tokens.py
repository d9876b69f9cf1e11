"""Which values of a server file are masked because of their names. All of them are made up."""

import pytest

from cluster.server_file.config import parse_server_file
from cluster.server_file.placeholders import list_secrets, list_tokens
from cluster.server_file.tokens import add_parts, find_tokens, name_strings
from cluster.user_systems.workloads import WORKLOADS

DB = '[server.db]\nports = ["client"]\n'
PLAIN = DB + 'command = ["db"]\n'


def read_tokens(text, **params):
    return set(list_tokens(parse_server_file(text, "lab.toml", WORKLOADS, params, host={"dir": "/srv/Shop77"})))


@pytest.mark.parametrize(
    ("name", "value", "is_token"),
    [
        ("STRIPE_SECRET_KEY", "sk_test_heron", True),
        ("STRIPE_KEY", "sk_test_heron42", True),
        ("SIGNING_KEY", "my-signing-key", True),
        ("SECRET", "supersecret", True),
        ("api_token", "hErOn", True),
        ("api_token", "4242424242", True),
        ("API_TOKEN", "sunshine", True),
        ("GITHUB_TOKEN", "Sunshine", True),
        ("JWT_SECRET", "123456789", True),
        ("DB_PASS", "1234", True),
        ("SIGNING_KEY", "HERON", True),
        ("initial_cluster_token", "demo", False),
        ("BASIC_AUTH", "admin:heron", True),
        ("idempotency_key", "true", False),
        ("idempotency_key", "order_id", False),
        ("api_token", "Disabled", False),
        ("fencing_token", "1000000", False),
        ("QUEUE_KEY", "jobs:v2:pending", False),
        ("PG_AUTH", "scram-sha-256", False),
        ("PRIVATE_KEY", "/etc/ssl/shop.pem", False),
        ("TOKEN_URL", "heron-4242", False),
    ],
)
def test_value_is_a_token_unless_it_reads_like_a_setting(name, value, is_token):
    expected = {value} if is_token else set()
    assert read_tokens(f'{PLAIN}env.{name} = "{value}"') == expected
    assert read_tokens(f'param.{name} = "{value}"\n{PLAIN}') == expected
    assert read_tokens(f'param.{name} = ""\n{PLAIN}', **{name: value}) == expected
    assert read_tokens(f'param.x = ""\n{PLAIN}env.{name} = "{{param.x}}"', x=value) == expected
    option = "--" + name.lower().replace("_", "-")
    for words in (f'"{option}={value}"', f'"{option}", "{value}"', f'"{name}={value}"'):
        assert read_tokens(f'{DB}command = ["env", {words}]') == expected


@pytest.mark.parametrize(
    ("text", "tokens"),
    [
        (PLAIN + 'env.DB_URL = "postgres://shop:heron42@127.0.0.1:{client}/shop"', {"heron42"}),
        (PLAIN + 'env.DB_URL = "postgres://shop:postgres@127.0.0.1:{client}/shop"', set()),
        (PLAIN + 'env.DB_URL = "postgres://shop:sunshine@127.0.0.1:{client}/shop"', {"sunshine"}),
        (PLAIN + '[check.paid]\ncommand = ["audit", "--password=heron42"]', {"heron42"}),
        (PLAIN + 'count = 2\nenv.SECRET = "heron4{index}"', {"heron41", "heron42"}),
        ('param.x = "heron42"\n' + PLAIN + 'env.AUTH = "Bearer {param.x}"', {"heron42", "Bearer heron42"}),
        (DB + 'command = ["db", "--cluster-token=Shop{run_id}", "--key={dir}/k", "--auth", "{client}"]', set()),
        (DB + 'command = ["psql", "--no-password", "shop_test42"]', set()),
        (DB + 'command = ["sh", "-c", "API_TOKEN=$1 ./start"]', set()),
    ],
)
def test_token_is_found_in_a_longer_value_but_never_in_an_address_or_a_script(text, tokens):
    assert read_tokens(text) == tokens


def test_default_in_the_text_of_a_file_is_a_token():
    text = '[param]\napi_token = \'heron42\'\nsite = "north42"\n[server.a]\nenv.A_TOKEN = "{param.api_token}"'
    assert list(find_tokens(name_strings(text))) == ["heron42"]


def read_secrets(value, name="UPSTREAM"):
    text = f'{PLAIN}env.X = "{{env.{name}}}"'
    return set(list_secrets(parse_server_file(text, "lab.toml", WORKLOADS, {}, host={f"env.{name}": value})))


@pytest.mark.parametrize(
    "value",
    [
        *("1", "true", "5432", "500ms", "INFO", "READ_COMMITTED", "en_US.UTF-8", "eu-west-1"),
        *("localhost", "127.0.0.1", "localhost:5432", "http://127.0.0.1:8080/api/v2", "/var/lib/shop"),
        *("charges", "subscriptions", "order_line_items", "orders_2024", "OrderItems"),
    ],
)
def test_variable_that_reads_like_a_setting_is_no_secret(value):
    assert read_secrets(value) == set()


@pytest.mark.parametrize(
    "value",
    [
        *("Zq7madeUp41xKp", "hunter2", "correct-horse-battery-staple", "4111-1111-1111-1111", "4242424242"),
        *("/services/T0A1/Zq7madeUp", "http://127.0.0.1:8080/?key=heron42", "xkqjzhwmvbtrplsd"),
    ],
)
def test_any_other_variable_is_a_secret_whatever_its_name(value):
    assert read_secrets(value) == {value}


def test_password_in_the_url_of_a_variable_is_a_secret_of_its_own():
    assert "heron42" in read_secrets("postgres://shop:heron42@localhost/shop")


def test_home_directory_is_no_secret():
    assert read_secrets("/home/heron42", "HOME") == set()


def test_only_the_telling_parts_of_a_secret_are_added():
    secret = "sk_production_wJalrXUtnFEMI/4f2a"
    assert add_parts([secret]) == (secret, "wJalrXUtnFEMI")
