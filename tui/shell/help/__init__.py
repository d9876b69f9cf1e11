"""The help screen, with its entries and their layout."""
