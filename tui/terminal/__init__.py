"""Terminal integration: driver, title, clipboard and suspend. No other package uses Textual's private API."""
