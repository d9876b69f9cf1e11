"""The commands that run on-call drills and list their results."""
