"""The demo mode: a presentation of incidents, step by step."""
