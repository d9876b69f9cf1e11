"""The debugger of an application: its requests as a sequence picture, the selected one in full, and the logs."""
