"""The generated repair of an exhausted sequence, in schemas whose other tables hold the IDs too."""

import pytest

from tests.programs import needs
from tui.cli import run

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive, pytest.mark.timeout(400), needs("postgres")]

# `items` has a foreign key, `labels` refers to `items`, and `shipments` has only the conventional name. The driver
# prepares a statement that returns the ID.
APPLICATION = """
[server.db]
preset = "postgres"

[setup.schema]
depends_on = ["db"]
command = ["psql", "-X", "{db.url}", "-c", '''
CREATE TABLE orders (id serial PRIMARY KEY, gone int);
ALTER TABLE orders DROP gone;
CREATE TABLE items (parent int UNIQUE REFERENCES orders);
CREATE TABLE labels (item int REFERENCES items (parent));
CREATE TABLE shipments (order_id int);
CREATE FUNCTION copy_id() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN
  INSERT INTO items VALUES (NEW.id); INSERT INTO labels VALUES (NEW.id); INSERT INTO shipments VALUES (NEW.id);
  RETURN NULL; END';
CREATE TRIGGER copy_id AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION copy_id();
-- more''']

[server.shop]
driver = true
command = ["{python}", "-c", '''
import psycopg, time
db = None
while True:
    try:
        if db is None or db.closed:
            db = psycopg.connect("{db.url}", autocommit=True)
        db.execute("INSERT INTO orders DEFAULT VALUES RETURNING id", prepare=True)
    except psycopg.Error as error:
        print(error, flush=True)
    time.sleep(0.2)''']
"""


def validate(runtime, monkeypatch, text):
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(runtime))
    path = runtime / "orders.toml"
    path.write_text(text)
    return run(["validate", str(path), "--cause", "exhausted_sequence"])


def test_repair_widens_the_referring_columns(runtime, monkeypatch, capsys):
    assert validate(runtime, monkeypatch, APPLICATION) == 0
    assert "✓ exhausted_sequence: HighErrorRate paged; the repair works" in capsys.readouterr().out


@pytest.mark.slow
def test_cause_does_not_start_if_a_view_would_block_the_repair(runtime, monkeypatch, capsys):
    validate(runtime, monkeypatch, APPLICATION.replace("-- more", "CREATE VIEW recent AS SELECT item FROM labels"))
    assert "on view recent uses them" in " ".join(capsys.readouterr().out.split())
