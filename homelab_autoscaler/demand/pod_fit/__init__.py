"""A model of kube-scheduler that decides on which machines pods fit. It reads no claims and makes no API requests.

`pods` and `needs` describe what a pod needs, and `rooms` what a node offers. `fit` compares one pod with one node.
`choice` chooses machines for many pods. See docs/design/pod-fit.md.
"""
