"""Every monitor accepts a correct event stream and detects an injected violation."""
