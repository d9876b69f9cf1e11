"""Team drills in the browser: one drill in the host's process, and a console on it for each participant."""
