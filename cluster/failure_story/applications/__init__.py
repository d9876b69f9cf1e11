"""The part of a story that explains an application's failure: its check, its drivers and its requests."""
