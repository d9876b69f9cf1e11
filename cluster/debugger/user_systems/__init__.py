"""The debugger for user-supplied nodes (`faultline own`), whose trace is built from their observed messages."""
