"""The audit of `faultline app` and `sim`: the parameters of one application choose its bug, and thus its verdict.

A *variant* is one choice of those parameters. Its *harm* is what a single fault can do to it, if anything.
"""
