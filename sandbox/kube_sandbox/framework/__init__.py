"""A small controller framework for the simulated components, modeled on client-go.

Start reading at `controller.py`, which combines informers, a work queue and an event recorder.
"""
