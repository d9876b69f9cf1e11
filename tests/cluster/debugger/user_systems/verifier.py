"""Checks the claims of `why violation` against the raw events of a run, in the form that `faultline export` prints."""

import json
import re
from collections import Counter

LOSS_REASONS = {"cut": "partition", "loss": "loss", "down": "down", "dropped": "manual", "overflow": "overflow"}


class RawRun:
    """`time_of_step` returns the time of one of the debugger's steps, in microseconds since the lab opened."""

    def __init__(self, events, time_of_step):
        self.time_of_step = time_of_step
        self.opened_us = events[0]["at_us"]
        self.records = {record["id"]: record for event in events for record in event.get("records", ())}
        self.stderr = [line for event in events if event["event"] == "StderrLogged" for line in event["lines"]]
        self.reports = [event for event in events if event["event"] == "StateReported"]
        self.violations = [event for event in events if event["event"] == "StateViolated"]

    def verify(self, claims):
        """Assert that each claim is true, and return how many of each type were checked."""
        checked = Counter()
        for claim in claims:
            if (check := getattr(self, f"check_{claim['type']}", None)) is not None:
                check(claim)
                checked[claim["type"]] += 1
        return checked

    def check_witnessed(self, claim):
        if "client" not in claim:
            return
        self.request = self.records[claim["request"]]
        self.response = self.records.get(claim["response"])
        assert self.request["sender"] == claim["client"]
        began_s = float(re.search(r"(\d+\.\d+) to ", claim["observation"])[1])
        assert abs(self.request["sent_us"] - self.opened_us - began_s * 1e6) < 1_000
        assert re.search(rf"\b(c|process ){claim['client'][1:]}\b.* {self.request['dest']}\b", claim["observation"])
        if self.response is not None:
            assert self.response["dest"] == claim["client"]
            reply_to = re.search(r'"in_reply_to": ?(\d+)', self.response["body"])
            assert reply_to is None or int(reply_to[1]) == json.loads(self.request["body"])["msg_id"]

    def check_message_cited(self, claim):
        message = claim["message"]
        record = self.records[message["id"]]
        assert (message["sender"], message["receiver"]) == (record["sender"], record["dest"])
        assert record["body"].startswith(message["body"].removesuffix("…"))
        assert claim["is_delivered"] == (record["state"] == "delivered")
        assert LOSS_REASONS.get(claim["cause"], "") == record["reason"]
        assert record["reason"] != "partition" or claim["fault"] == record["fault"]
        match claim["role"]:
            case "request":
                assert record is self.request
            case "response":
                assert record is self.response
            case "forwarded":
                assert record["sender"] == self.request["dest"]
                assert without_id(record) == without_id(self.request)
            case "carrier":
                assert contains(record, claim["values"])
                assert contains(self.request, claim["values"])

    def internal(self):
        return [each for each in self.records.values() if "c" not in (each["sender"][0], each["dest"][0])]

    def check_node_received(self, claim):
        arrived = [each for each in self.internal() if (each["dest"], each["state"]) == (claim["node"], "delivered")]
        since_us, until_us = self.request["changed_us"], self.response["changed_us"]
        # A message with the same timestamp as the request or the response may be on either side of it.
        certain = Counter(each["sender"] for each in arrived if since_us < each["changed_us"] < until_us)
        possible = Counter(each["sender"] for each in arrived if since_us <= each["changed_us"] <= until_us)
        assert certain <= Counter(dict(map(tuple, claim["senders"]))) <= possible

    def check_node_losses(self, claim):
        lost = [self.records[number] for number in claim["losses"]["messages"]]
        assert {each["reason"] for each in lost} == {LOSS_REASONS[claim["losses"]["cause"]]}
        assert all(claim["node"] in (each["sender"], each["dest"]) for each in lost)
        assert {each[end] for each in lost for end in ("sender", "dest")} == {claim["node"], *claim["peers"]}
        assert all(self.request["sent_us"] <= each["sent_us"] <= self.response["changed_us"] for each in lost)

    def check_carriers_lost(self, claim):
        for record in map(self.records.get, claim["messages"]):
            assert record["state"] == "dropped"
            assert contains(record, claim["values"])

    def check_value_not_received(self, claim):
        assert contains(self.request, claim["values"])
        until_us = self.opened_us + self.time_of_step(claim["step"])
        assert claim["doubtful"] == [
            each["id"]
            for each in self.internal()
            if (each["dest"], each["state"]) == (claim["node"], "delivered")
            and self.request["id"] < each["id"]
            and each["changed_us"] < until_us
            and contains(each, claim["values"])
        ]

    def check_handled(self, claim):
        """A change of state matches the node's reports, and its input is a message that arrived at that time."""
        effects = claim["effects"] or {}
        if not effects.keys() & {"fields", "appended", "deleted"}:
            return
        at_us = self.opened_us + self.time_of_step(claim["step"])
        reports = [each for each in self.reports if each["node"] == claim["node"] and each["at_us"] <= at_us]
        *earlier, report = [each for each in reports if each["epoch"] == reports[-1]["epoch"]]
        assert report["at_us"] == at_us
        known = {name: text for each in earlier for name, text in each["fields"].items()}
        assert effects.get("fields", []) == [
            [name, decode(known.get(name)), decode(report["fields"][name])]
            for name in known | report["fields"]
            if name in report["fields"]
        ]
        if "appended" in effects:
            assert effects["appended"] == [report["log"]["changed_index"], report["log"]["last_index"]]
        if "deleted" in effects:
            first, last = effects["deleted"]
            assert (first, last - first + 1) == (report["log"]["changed_index"], report["log"]["deleted_count"])
        delivered = (each for each in self.records.values() if each["state"] == "delivered")
        inputs = [each["id"] for each in delivered if (each["dest"], each["changed_us"]) == (claim["node"], at_us)]
        if claim["input"]["type"] != "state_input":
            assert claim["input"].get("message", {}).get("id") == max(inputs, default=None)
            assert effects.get("earlier_message_count", 0) == len(inputs[1:])

    def check_state_cited(self, claim):
        at_us = self.opened_us + self.time_of_step(claim["step"])
        fact = {"at_us": at_us, "node": claim["node"], "text": claim["observation"]}
        assert any(fact in violation["facts"] for violation in self.violations)

    def check_leader_silent(self, claim):
        until_us = self.opened_us + self.time_of_step(claim["step"])
        link = [each for each in self.internal() if (each["sender"], each["dest"]) == (claim["leader"], claim["node"])]
        arrivals = [each["changed_us"] for each in link if each["state"] == "delivered"]
        since_us = until_us - claim["silent_us"]
        # If no message ever arrived, the silence counts from the leader's election.
        assert max((at_us for at_us in arrivals if at_us <= until_us), default=since_us) == since_us
        if claim["cause"] == "cut":
            lost = [each for each in link if since_us <= each["changed_us"] <= until_us and each["state"] == "dropped"]
            assert ("partition", claim["fault"]) in [(each["reason"], each["fault"]) for each in lost]

    def check_stderr_written(self, claim):
        assert {"at_us": self.opened_us + claim["at_us"], "node": claim["node"], "text": claim["text"]} in self.stderr

    def check_fault_dropped(self, claim):
        dropped = [
            each for each in self.records.values() if (each["state"], each["fault"]) == ("dropped", claim["fault"])
        ]
        assert claim["message"] == min(dropped, key=lambda each: (each["changed_us"], each["id"]))["id"]
        assert 0 < claim["count"] <= len(dropped)


def decode(text):
    value = json.loads(text) if text else "unknown"
    return text if isinstance(value, list | dict | bool | float) else value


def without_id(record):
    return {**json.loads(record["body"]), "msg_id": None}


def contains(record, values):
    words = re.findall(r"[\w.-]+", re.sub(r'"(msg_id|in_reply_to)": ?\d+', "", record["body"]))
    return set(values) <= set(words)
