"""The parts of the `interfaces` benchmark: the home, the measurements, and a module for each kind of interface."""
