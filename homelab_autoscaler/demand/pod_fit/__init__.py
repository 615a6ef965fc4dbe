"""A model of kube-scheduler that decides on which machines pods fit. It reads no claims and makes no API requests.

`pods` and `needs` describe what a pod needs, and `rooms` what a node offers. `fit` compares one pod with one node.
`topology` adds the constraints between pods. `choice` chooses machines for pending pods, and `moves` finds other nodes
for the pods of a drain. See docs/design/pod-fit.md.
"""
