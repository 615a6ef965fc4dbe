"""The home cluster of `bench_home.py`: its workload, and the controllers that run it."""
