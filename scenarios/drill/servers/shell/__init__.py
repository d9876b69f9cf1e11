"""The trainee's shell: its workspace, its commands, and the log of what was typed. Start with `shells`."""
