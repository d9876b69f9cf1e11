"""The drill mode: the on-call console and the debrief.

The *console* is the screen on which the trainee handles the incident. The *debrief* is the review that replaces it when
the drill ends.
"""
