"""Takes a lab's run elsewhere: into the debugger, as a simulation that re-enacts it, or into a script file."""
