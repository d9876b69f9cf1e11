"""The dashboard's features, one package each. `registry` lists the built-in ones."""
