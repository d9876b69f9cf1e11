"""The commands that find and explain failures: `sim`, `debug` and `check`."""
