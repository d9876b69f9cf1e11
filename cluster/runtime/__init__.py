"""The environment that faultline runs in: platform differences, installed extras, compiled modules and standard streams."""
