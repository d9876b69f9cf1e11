"""Checks a run of a target from its events and its history, in real and in virtual time. Start with `checkers`."""
