"""A container runtime that runs pod commands as local processes, so that Jobs in the sandbox do real work.

Start reading at `runtime.py`. A container maps to a process as follows:

* `command` and `args` are executed directly, without a shell. The image is not used, so its entry point is unknown and
  a container must have a `command`.
* Each pod has its own working directory. `PATH` is the sandbox's own, with the sandbox's Python first.
* Secret, ConfigMap and emptyDir volumes become directories under `$SANDBOX_ROOT`. For example, the `mountPath`
  `/etc/bmc` becomes `$SANDBOX_ROOT/etc/bmc`. Mount paths are rewritten in `command`, `args` and `env`, but not inside
  mounted scripts, which must use `$SANDBOX_ROOT` or relative paths.
* The process gets `SANDBOX_ROOT`, `POD_NAME`, `JOB_NAME`, `HOSTNAME`, `HOME`, `LANG` and any variables from the
  cluster's companions. The container's `env` overrides them. Nothing else is inherited.
* Output is stored for `kubectl logs`.
* When the process exits, its whole process group is killed. Deleting the pod sends SIGTERM to the group, and SIGKILL
  after the grace period.

There is no isolation. Processes run as the sandbox's user, with that user's files and network. Security contexts,
resource limits and probes are ignored.
"""
