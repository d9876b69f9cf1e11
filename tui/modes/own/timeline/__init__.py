"""The message timeline of user-supplied nodes. It extends the debugger mode with raw messages and interception.

The user can *hold* a message back from its receiver. A message is *waiting* if it is held, or if it is in flight while
the lab is frozen.
"""
