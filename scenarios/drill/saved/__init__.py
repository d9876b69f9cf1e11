"""The files of finished and unfinished drills, and the migration of older ones."""
