"""What each seed of `sim --explore` chooses from, and how its faults overlap."""
