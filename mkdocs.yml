# `make docs` builds docs/ into build/site. The pages are plain Markdown, and read as well in the repository.
site_name: Homelab Autoscaler
site_description: Machines that are off when nobody needs them, and on when somebody does.
site_dir: build/site
use_directory_urls: false  # so that it can be read from the disk
strict: true
hooks: [hack/site_hooks.py]
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
# Their index is generated and lists each.
not_in_nav: /reasons/*.md

theme:
  name: material
  font: false  # fonts would come from another host
  icon: {logo: material/power}
  features: [content.code.copy, navigation.footer, navigation.tabs, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: blue grey
      toggle: {icon: material/weather-night, name: Dark}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: blue grey
      toggle: {icon: material/weather-sunny, name: Light}
extra:
  generator: false
markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - sane_lists
  - toc: {permalink: true}

nav:
  - Try it:
      - index.md
      - try-it.md
      - first-machine.md
  - Install:
      - install.md
      - image.md
      - chart.md
      - versions.md
      - from-kustomize.md
      - upgrade.md
      - what-can-refuse-us.md
  - Power:
      - power/index.md
      - power/try-it.md
      - Drivers:
          - power/redfish.md
          - power/ipmi.md
          - power/wake-on-lan.md
          - power/ssh.md
          - power/talos.md
          - power/proxmox.md
          - power/plug.md
          - power/mqtt.md
          - power/snmp.md
      - power/ends.md
      - power/sleep.md
      - power/after-a-power-cut.md
      - power/pod-networks.md
      - one-breaker.md
  - Schedules:
      - schedules.md
      - behaviour-schedules.md
      - schedule-law.md
  - Give a machine back:
      - give-back.md
      - agent.md
      - behaviour-reclaim.md
  - Autoscaler:
      - cluster-autoscaler.md
      - behaviour-claims.md
  - Operate:
      - operations.md
      - page.md
      - energy.md
      - notices.md
      - monitoring.md
      - behaviour-freeze.md
      - slot-report.md
      - power-words.md
      - reasons/README.md
  - Reference:
      - glossary.md
      - api-reference.md
      - cli.md
      - settings.md
      - metrics.md
      - input-law.md
      - behaviour-state.md
      - numbers.md
      - CHANGELOG.md
  - Design:
      - design/index.md
      - design/claims.md
      - design/decision-table.md
      - design/state-machine.md
      - design/crash-safety.md
      - design/schedules.md
      - design/reclaim.md
      - design/power-drivers.md
      - design/provider.md
      - design/energy.md
      - design/runtime.md
      - design/decisions.md
  - Develop:
      - CONTRIBUTING.md
      - architecture.md
      - change-one-thing.md
      - runtime.md
      - testing.md
      - e2e.md
      - faults.md
      - field-reports.md
      - releasing.md
      - sandbox.md
      - simulated-machines.md
      - test-your-own-operator.md
