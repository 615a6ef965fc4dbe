name: Hardware report
description: Report a passed or failed power test of a physical machine.
title: "Hardware report: "
body:
  - type: markdown
    attributes:
      value: >-
        **The power test evicts the machine's pods and powers it off.** Make sure that you can reach its power button.
        The steps are in `docs/guides/power/test.md#report-a-hardware-test`.
  - type: dropdown
    id: result
    attributes:
      label: Result
      options:
        - The machine powered off or suspended, and the test passed
        - The test did not start
        - The machine did not power off
        - The machine did not power on
        - The machine powered on, but its node did not become ready
        - Something else
    validations:
      required: true
  - type: textarea
    id: hardware
    attributes:
      label: Hardware
      value: |
        - Machine or motherboard:
        - Operating system:
        - Kubernetes version and distribution:
        - Power drivers for startup and shutdown:
        - Network card, BMC or plug, and its firmware version:
        - Shutdown or suspend:
    validations:
      required: true
  - type: textarea
    id: output
    attributes:
      label: Output
      description: >-
        The output of `homelab-autoscaler version` and `homelab-autoscaler power test <machine> --yes`.
        Issues are public. Remove any password, token or private address, and paste no manifest, Secret or kubeconfig.
      render: text
    validations:
      required: true
  - type: textarea
    id: notes
    attributes:
      label: Notes
      description: For example, firmware settings that you had to change, or what the machine did when the test failed.
