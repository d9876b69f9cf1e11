"""Checks the clauses about zones, and about the settings of single nodes."""

import re

from cluster.commands import display_command
from cluster.telemetry.profiles import PROFILES
from tests.audits.why.clauses.registry import DURATION, checks, is_any


@checks(r"'((?:set|rtt) [^']*)'")
def _command_has_run(records, command):
    return any(display_command(event.text) == command for event in records.place_changes)


@checks(r"the trace does not show why")
def _cause_is_unknown(records):
    """The records are complete, so they show every cause, except that a live node had to wait for the CPU."""
    return records.is_live


@checks(rf"(?:the|a) round trip (?:to (n\d) in \w+ takes|to a majority takes|of) {DURATION}(?: to a majority)?")
def _round_trip(records, node, duration):
    zones = [event.places.zones for event in records.place_changes]
    trips = [
        trip
        for each in zones
        for trip in each.round_trips
        if not node or each.zone_of(node) in (trip.first, trip.second)
    ]
    return is_any(duration, [trip.duration_us for trip in trips])


@checks(rf"a timeout of {DURATION} is short for|no follower votes for {DURATION}")
def _timeout(records, timeout, lease):
    places = records.place_changes[-1].places
    shared = PROFILES[places.zones.default_profile]
    timeouts_us = [places.policy_of(node, shared).raft.election_min_us for node in records.nodes]
    return is_any(timeout, timeouts_us) if timeout else is_any(lease, [0.9 * each for each in timeouts_us])


# What each phrase says about the commands that it quotes.
_SETTINGS = {
    "election timeout is that short": "set election-timeout",
    "has a shorter timeout": "set election-timeout",
    "waits no longer": "set election-timeout",
    "wait longer": "set election-timeout",
    "sends heartbeats so rarely": "set heartbeat-interval",
    "skips the pre-vote": "set pre_vote off",
    "limit is set": "set (threshold|acceptable-pause)",
    "had farther to go": "rtt ",
    "distance had just changed": "rtt ",
}


@checks(rf"(?:(n\d)(?:'s)?|some nodes|the next one|their) ({'|'.join(_SETTINGS)}) (?:because of|by|with) '([^']*)'")
def _setting_fits(records, node, phrase, command):
    return re.match(_SETTINGS[phrase], command) and (node is None or node in command)
