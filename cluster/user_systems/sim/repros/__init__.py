"""Saves a failing run as a *repro*, and tells whether the program has changed when it is replayed."""
