"""Plans and runs a drill: its batches, alerts, participants and checkpoints."""
