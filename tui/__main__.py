"""Entry point of `python -m tui`."""

from faultline_start import main

if __name__ == "__main__":
    main()
