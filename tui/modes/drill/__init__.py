"""The drill mode: the on-call console and the debrief."""
