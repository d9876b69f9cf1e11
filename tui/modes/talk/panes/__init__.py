"""The rows of the talk screen."""
