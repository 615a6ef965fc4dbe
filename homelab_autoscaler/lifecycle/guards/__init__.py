"""Guards: everything that can delay or forbid a startup or a shutdown.

Each operation has one ordered list of guards, in `lists`. The first guard that blocks decides. The slot
controller, the checks before and after a Job is unsuspended, dry run, `explain` and the web UI all evaluate that list.

`Blocked.without_condition` is a block that sets no condition on the slot. `explain` and dry run still show it.
A block's effect decides what happens to an operation that has begun but has not sent its power command:

- `Effect.DELAY` deletes the suspended Job, which is created again later. A drained Node stays cordoned.
- `Effect.PAUSE` leaves everything as it is, including the suspended Job.
- `Effect.CANCEL` deletes the suspended Job and uncordons the Node.

Every effect deletes an unsuspended Job whose power command has not begun. See `jobs/watch.py`.

A guard must not write to the API server. See docs/design/state-machine.md. To add a guard, follow
docs/contributing/extending.md.
"""
