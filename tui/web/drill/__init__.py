"""Team drills in the browser: one drill in the host's process, and a console on it for each participant.

Each *member* has one of three roles: *responders* work on the incident, the *instructor* supervises, and *observers*
have read-only access. One responder, the *commander*, leads the response. The *ground truth* is the set of facts about
the incident, such as its root cause. Only the instructor sees it.
"""
