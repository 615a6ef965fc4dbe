"""UPS shedding: powers off a pool during a power cut, and restores its claims afterwards."""
