"""The runtime environment: platform differences, installed extras, compiled modules and standard streams."""
