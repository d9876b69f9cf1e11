"""Incident 6: the hotel step of a travel booking saga fails, and the flight is never refunded."""
