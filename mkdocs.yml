# `make docs` builds docs/ into build/site. The pages are plain Markdown, so they also render in the repository.
site_name: Homelab Autoscaler
site_description: A Kubernetes operator that powers physical machines on and off.
site_dir: build/site
use_directory_urls: false  # so that the site can be opened without a web server
strict: true
hooks: [hack/site_hooks.py]
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
plugins: [search]
# These pages are built, so that links to them work. hack/site_hooks.py also keeps them out of the search.
not_in_nav: |
  /design/
  /contributing/
  /CONTRIBUTING.md

theme:
  name: material
  font: false  # fonts would come from another host
  icon: {logo: material/power}
  features: [content.code.copy, navigation.footer, navigation.indexes, navigation.tabs, search.highlight]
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
extra_css: [site.css]
markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - admonition
  - attr_list
  - pymdownx.quotes: {callouts: true}  # renders "> [!WARNING]" as GitHub does
  - sane_lists
  - toc: {permalink: true}

nav:
  - Getting started:
      - index.md
      - getting-started/demo.md
      - getting-started/tutorial.md
      - getting-started/install.md
  - Concepts:
      - concepts/when-is-my-machine-on.md
      - concepts/index.md
      - concepts/machine-status.md
      - concepts/removing-power.md
  - Use cases:
      - use-cases/ollama.md
      - use-cases/ollama-standalone.md
      - use-cases/ci-runners.md
      - use-cases/backup.md
      - use-cases/nas.md
      - use-cases/hypervisor.md
      - use-cases/gaming-pc.md
      - use-cases/power-cut.md
      - use-cases/examples.md
  - Guides:
      - Power drivers:
          - guides/power/index.md
          - guides/power/wake-on-lan.md
          - guides/power/ssh.md
          - guides/power/ipmi.md
          - guides/power/amt.md
          - guides/power/redfish.md
          - guides/power/talos.md
          - guides/power/proxmox.md
          - guides/power/plug.md
          - guides/power/home-assistant.md
          - guides/power/mqtt.md
          - guides/power/snmp.md
          - guides/power/poe.md
          - guides/power/http.md
          - guides/power/http-recipes.md
          - guides/power/test.md
          - guides/power/sleep.md
          - guides/power/pod-networks.md
      - Request machines:
          - guides/wake-on-demand.md
          - guides/wake-on-connection.md
          - guides/following-apps.md
          - guides/schedules.md
          - guides/activity-check.md
          - guides/timetable.md
          - guides/appliances.md
          - guides/storage.md
      - Monitor:
          - guides/web-ui.md
          - guides/web-ui-access.md
          - guides/home-assistant.md
          - guides/history.md
          - guides/energy.md
          - guides/notifications.md
          - guides/monitoring.md
      - Install and maintain:
          - guides/node-metadata.md
          - guides/k3s.md
          - guides/gitops.md
          - guides/pools-chart.md
          - guides/kustomize.md
          - guides/image.md
          - guides/maintenance.md
          - guides/upgrade.md
          - guides/uninstall.md
  - Cluster Autoscaler, Cluster API and 5-Spot:
      - integrations/index.md
      - integrations/cluster-autoscaler.md
      - integrations/cluster-api.md
      - integrations/workload-clusters.md
      - integrations/schedule-providers.md
      - integrations/migrate-from-5-spot.md
      - integrations/migrate-from-homelab-autoscaler.md
  - Security:
      - security/threat-model.md
      - security/hardening.md
      - SECURITY.md
  - Troubleshooting:
      - troubleshooting/index.md
      - troubleshooting/power-jobs.md
  - Reference:
      - reference/cli.md
      - reference/input.md
      - reference/helm-values.md
      - reference/api.md
      - reference/annotations.md
      - reference/reasons.md
      - reference/settings.md
      - reference/metrics.md
      - reference/versions.md
      - reference/performance.md
      - reference/glossary.md
      - CHANGELOG.md
