"""Defines the records of the debugger's trace, and how nodes report them. Start with `turns`."""
