"""Which commands may have changed the files of `payments`, a program beside the presets `db` and `kv`."""

import pytest

from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import DrillAction, Verb
from scenarios.drill.servers.harms.reach import find_file_edits


def may_edit(command, exit_code=0, clients=("psql",)):
    record = ActionRecord(1, DrillAction(Verb.SHELL, command), exit_code=exit_code)
    return bool(find_file_edits([record], {"db", "kv", "reports"}, clients))


@pytest.mark.parametrize(
    "command",
    [
        "app rollback payments a02dfb^; start all",
        "firewall delete $(firewall | awk '/DROP/ { print $1; exit }')",
        "until resolve 2>/dev/null; do sleep 1; done; exit",
        "status | awk '{ print $4 }' | xargs kill -CONT",
        "ls -l data/payments; curl -si http://127.0.0.1:$(port payments)/health",
        "psql -c 'DROP TRIGGER audit ON orders'",
        "sed -i /maxmemory/d data/kv/redis.conf",
        "echo > data/reports/task.sh",
        "stop kv; wipe kv",
    ],
)
def test_ordinary_repair_leaves_the_files_alone(command):
    assert not may_edit(command)


@pytest.mark.parametrize(
    "command",
    [
        "rm data/payments/charges.db",
        "restart $(rm -r data/*/ && echo all)",
        "cd data/payments; : > charges.db",
        "cp data/kv/dump.rdb data/payments/charges.db",
        "rm -r data/kv/../payments",
        "ls data/payments/* | xargs rm",
        "./fix.sh",
        "stop payments; wipe payments",
        "wipe all",
        "curl -X DELETE http://127.0.0.1:8/charges",
        "psql -p $(port payments) -c 'TRUNCATE charges'",
        "redis-cli flushall",  # it connects to no server with an inventory here
    ],
)
def test_other_command_may_have_changed_them(command):
    assert may_edit(command)


def test_mistyped_program_has_changed_nothing():
    assert not may_edit("statsu payments", 127)
    assert may_edit("rm data/payments/charges.db; statsu", 127)
    assert may_edit("bash fix.sh", 127)
