"""The built-in incidents of `faultline demo`."""

# In presentation order, from the simplest incident to the one with fifty processes.
# True marks the incidents that are kept when time is short.
PLAYLIST = {
    "stale-lock-holder": True,
    "gc-false-positive": True,
    "split-brain-scheduler": False,
    "election-storm": True,
    "2pc-in-doubt": False,
    "stale-config-read": False,
    "rate-limit-bypass": True,
    "pn-counter-oversell": False,
    "ot-divergence": True,
    "gossip-storm": True,
}
