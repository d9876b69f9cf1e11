"""The message timeline of user-supplied nodes. It extends the debugger mode with raw messages and interception."""
