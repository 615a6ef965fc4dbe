"""The 5spot.finos.org API group, compatible with https://github.com/finos/5-spot."""
