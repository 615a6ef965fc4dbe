"""The spotschedules.5spot.finos.org API group of schedule providers, compatible with https://github.com/finos/5-spot."""
