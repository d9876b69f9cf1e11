"""The secrets that are recognized in a program's output."""

from cluster.server_file.log_secrets import mask_output


def test_secret_is_masked_and_the_rest_of_its_line_stays():
    for text in (
        "GET /a?access_token=***&order=7 200",
        "connecting to redis://:***@db/0",
        "Authorization: Basic ***",
        "X-Api-Key: *** from U1",
        "DETAIL:  Key (api_key)=(***) already exists.",
        "DETAIL:  Failing row contains (***).",
        "-----BEGIN RSA PRIVATE KEY-----\n***\n-----END RSA PRIVATE KEY-----\nready",
    ):
        assert mask_output(text.replace("***", "madeUp123")) == text
        assert mask_output(text) == text


def test_statement_is_masked_over_several_lines():
    start = "STATEMENT:  INSERT INTO users\n\t(name, password)\n\tVALUES ("
    assert mask_output(f"{start}'a', 'made\n\tup')\nLOG:  'b'") == f"{start}***\n\t***\nLOG:  'b'"


def test_line_without_a_secret_stays():
    for text in (
        "STATEMENT:  UPDATE orders SET state = 'paid' WHERE id = 'A118'",
        "DETAIL:  Key (id)=(A118) already exists.",
        "invalid token: expired, fencing token=33, key token:U7001",
        "KeyError: 'password'",
    ):
        assert mask_output(text) == text


def test_card_needs_its_checksum_prefix_and_length():
    for card in ("4111111111111111", "5555 5555 5555 4444", "3782-822463-10005", "2223003122003222"):
        assert mask_output(f"paid with {card}.") == "paid with ***."
    # All but the first pass the Luhn check.
    for number in ("4111111111111112", "1800000000000000", "4000000000000000006", "0.4111111111111111"):
        assert mask_output(number) == number
