"""The commands that test a user's own nodes or servers."""
