"""Validation of `[[drill.diagnosis]]`, and the `right` and `wrong` fields that are derived from it."""

import pytest

from cluster.core.errors import UsageError
from scenarios.spec.json_names import spec_to_json
from tests.scenarios.rewording import card_from, spec_of

RIGHT = {"id": "pause", "text": "Process pause", "correct": True}
WRONG = {"id": "retry", "text": "Client retry", "why_not": "there are two workers"}


def card_with(**drill):
    spec = spec_of("stale-lock-holder")
    del spec["drill"]["cause"], spec["drill"]["all_causes"]  # they refer to the diagnoses that are replaced here
    spec["drill"] |= drill
    return card_from(spec)


def test_json_of_a_spec_keeps_right_and_wrong():
    drill = spec_to_json(card_with(diagnosis=[WRONG, RIGHT]))["drill"]
    assert (drill["right"], list(drill["wrong"])) == ("Process pause", ["Client retry (there are two workers)"])


@pytest.mark.parametrize(
    ("drill", "key"),
    [
        ({"diagnosis": []}, "drill"),
        ({"diagnosis": [WRONG]}, "drill.diagnosis[0].correct"),
        ({"diagnosis": [RIGHT, WRONG | {"correct": True}]}, "drill.diagnosis[0].correct"),
        ({"diagnosis": [RIGHT, WRONG | {"id": "pause"}]}, "drill.diagnosis[1].id"),
        ({"diagnosis": [RIGHT, WRONG | {"id": "false_alarm"}]}, "drill.diagnosis[1].id"),
        ({"diagnosis": [RIGHT, WRONG | {"id": "b"}]}, "drill.diagnosis[1].id"),
        ({"diagnosis": [RIGHT, WRONG | {"id": "other/pause"}]}, "drill.diagnosis[1].id"),
        ({"diagnosis": [RIGHT, WRONG | {"text": " "}]}, "drill.diagnosis[1].text"),
        ({"right": "Process pause"}, "drill.right"),
        ({"wrong": ["Client retry"]}, "drill.wrong"),
    ],
)
def test_invalid_diagnoses_are_rejected_with_their_key(drill, key):
    with pytest.raises(UsageError) as error:
        card_with(**drill)
    assert [line.split(": ")[1] for line in str(error.value).splitlines()] == [key]
