"""The parts of generate_chart.py: `sources` reads config/, `places` puts `values` in, the others write text."""
