"""Wake on demand: which machines to wake for pending pods, and which to release when they are idle.

Start with `plan`, which wakes machines, and `idle`, which releases them. Both use the scheduler model in `pod_fit`.
See docs/design/wake-on-demand.md.
"""
