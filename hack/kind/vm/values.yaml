# Helm values for `make e2e-vm`. By default, the operator pauses a machine's shutdowns after six in an hour.
extraArgs:
  - --flapping-limit=100
  - --activity-interval=20
probes:
  allowed: [other.invalid]  # test_nas.py adds the guest, and checks that this entry is kept
