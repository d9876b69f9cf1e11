"""The two *variants* of an incident. The broken one shows the failure, and the fixed one's settings prevent it."""

from __future__ import annotations

BROKEN = "broken"
FIXED = "canonical"  # the name in incident specs, run directories and JSON
SIDES = (BROKEN, FIXED)
EXPECTED_VERDICTS = {BROKEN: "FAIL", FIXED: "PASS"}
