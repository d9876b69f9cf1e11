"""The commands that list, run, present and create incidents."""
