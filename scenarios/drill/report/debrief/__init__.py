"""Explains a finished drill in plain text, for the debrief screen, the text report and the post-mortem.

Numbers come from the drill's log and score, and explanations from the incident spec.
"""
