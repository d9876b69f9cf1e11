"""A target's programs, for real time and simulation: their command lines, their processes and their errors."""
