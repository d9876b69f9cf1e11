"""The commands that set up, measure and document an installation."""
