"""Stores a run's trace, and looks up its steps, times, participants and faults. Start with `trace`."""
