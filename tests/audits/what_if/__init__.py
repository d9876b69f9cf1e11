"""The audit of `what if`: raw events check each figure of an answer, and direct runs check each effect.

A *lane* is one of the two runs that an answer draws. A *direct run* simulates the original or the changed script from
step 0 with another seed, so it shares no history with the debugged run.
"""
