"""Draining a machine, powering it off and deleting its Node.

Start with `launch`, which runs `drain` and then the shutdown Job. `monitor` records the Job's result in the slot's
`ShutdownProgress`, and `node_deletion` removes the Node once the machine is confirmed off. `rollback` undoes a shutdown
that has not sent its command.
"""
