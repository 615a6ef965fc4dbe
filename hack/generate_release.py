"""Copy the version and the addresses in pyproject.toml to the manifests, charts, messages, examples and pages.

The options change pyproject.toml first. An empty address removes it.
"""

import argparse
import os
import re
import subprocess
import sys
import tomllib
from dataclasses import dataclass
from pathlib import Path
from string import Template

from homelab_autoscaler.addresses import docs_link

ROOT = Path(__file__).resolve().parent.parent
PYPROJECT = ROOT / "pyproject.toml"
TEXTS = tomllib.loads((ROOT / "hack/release_text.toml").read_text(encoding="utf-8"))
GITHUB = "https://github.com/"
FORMATS = {
    "version": (r"\d+\.\d+\.\d+(-rc\.[1-9]\d*)?", "1.2.3 or 1.2.3-rc.1"),
    "source": (rf"({re.escape(GITHUB)}[\w-]+/[\w.-]+(?<!\.git))?", f"{GITHUB}OWNER/REPOSITORY"),
    "docs": (r"(https://[\w.-]+/([\w.-]+/)*)?", "https://OWNER.github.io/REPOSITORY/, with the last slash"),
}
"""The pattern and an example for each setting. These versions are valid in both SemVer and PEP 440."""
OWN_IMAGE_PAGES = ("docs/contributing/*", "docs/getting-started/install.md", "docs/guides/image.md")
"""Pages whose commands use an image that the reader has built, even if one is published."""


@dataclass(frozen=True)
class Release:
    """The settings in pyproject.toml. An address that is not set is ""."""

    version: str
    source: str
    docs: str

    @property
    def repository(self) -> str:
        """The name of the GitHub repository, as OWNER/REPOSITORY."""
        return self.source.removeprefix(GITHUB) or "OWNER/REPOSITORY"

    @property
    def registry(self) -> str:
        """The registry that the release workflow pushes to, or a placeholder for the reader's own."""
        return f"ghcr.io/{self.repository.lower()}" if self.source else "registry.example/me"

    def chart(self, name: str = "homelab-autoscaler") -> str:
        """Return the arguments that select a chart in a Helm command."""
        return f"oci://{self.registry}/charts/{name} --version {self.version}" if self.source else f"charts/{name}"

    def text(self, name: str, page: Path) -> str:
        """Return a text of release_text.toml for a page."""
        wheel = f"homelab_autoscaler-{self.version.replace('-rc.', 'rc')}-py3-none-any.whl"
        return Template(TEXTS[name]["published" if self.source else "unpublished"]).substitute(
            chart=self.chart(),
            cli=f"homelab-autoscaler[drivers] @ {self.source}/releases/download/v{self.version}/{wheel}",
            docs=os.path.relpath(ROOT / "docs", page.parent),
            registry=self.registry,
        )


def rendered(release: Release) -> dict[Path, str]:
    """Return the content of each file that can contain the version or an address, by path."""
    files: dict[Path, str] = {}

    def replace(paths: list[Path], pattern: str, value: object) -> None:
        """Replace what follows the pattern's first group with `value`, or with its result for the match and path."""
        total = 0
        for path in paths:
            files[path], count = re.subn(
                pattern,
                lambda match, path=path: match[1] + (value(match, path) if callable(value) else value),
                files.get(path) or path.read_text(encoding="utf-8"),
                flags=re.MULTILINE,
            )
            total += count
        if not total:
            sys.exit(f"{paths[0].relative_to(ROOT)} no longer matches `{pattern}`. Update hack/generate_release.py.")

    def find(*patterns: str) -> list[Path]:
        return sorted(path for pattern in patterns for path in ROOT.glob(pattern))

    urls = {"Documentation": release.docs, "Source": release.source}
    lines = "".join(f'{name} = "{url}"\n' for name, url in urls.items() if url)
    replace([PYPROJECT], r"^(version = ).*", f'"{release.version}"')
    replace([PYPROJECT], r"^(\[project\.urls\]\n(?:#.*\n)*)(?:\w.*\n)*", lines)

    addresses, hardening = find("homelab_autoscaler/addresses.py"), find("docs/security/hardening.md")
    replace(addresses, r"^(DOCS_SITE: Final = ).*", f'"{release.docs}"')
    # The comment keeps the formatter from wrapping a long address.
    replace(addresses, r"^(CHART: Final = ).*", f'"{release.chart()}"' + "  # fmt: skip" * bool(release.source))
    replace(hardening, r"^(repository=).*", f"{release.repository} version={release.version}")
    replace(find("config/*/kustomization.yaml"), r"(name: homelab-autoscaler\n +newTag: ).*", release.version)
    replace(find("charts/homelab-pools/Chart.yaml"), r"^(version: ).*", release.version)
    replace(find("examples/flux/operator/release.yaml"), r"( tag: ).*", release.version)
    replace(find("examples/argocd/applications.yaml"), r"( targetRevision: )\d.*", release.version)

    # These texts cannot call docs_link.
    for path in find("config/prometheus/rules.yaml", "homelab_autoscaler/cli/commands/manager.py"):
        link = r"( )(?:docs|https://\S+)/((?:guides|integrations|reference)/[\w/-]+)\.(?:md|html)"
        replace([path], link, lambda match, _: docs_link(f"{match[2]}.md", release.docs))

    pages = find("README.md", "docs/**/*.md")
    guides = sorted({*pages, *find("examples/**/*.yaml")} - {*find(*OWN_IMAGE_PAGES)})
    registry = r"()(?:registry\.example/me|ghcr\.io/[\w.-]+/[\w.-]+)(?=/(?:charts\s|(?:charts/)?homelab-))"
    replace(guides, registry, release.registry)
    chart = r"(\bhelm \w+ (?:--install )?[\w-]+ )(?:oci://\S+/)?charts/(homelab-\w+)(?: --version \d\S*)?"
    # A migration from Kustomize compares objects, so its chart must not add a digest to the image.
    guides.remove(ROOT / "docs/guides/kustomize.md")
    replace(guides, chart, lambda match, _: release.chart(match[2]))
    block = r"^(<!-- (\w+): from hack/release_text.toml -->\n)[\s\S]*?(?=<!-- end -->)"
    replace(pages, block, lambda match, page: release.text(match[2], page))
    return files


def main() -> int:
    """Write the files, or compare them with --check. Return the exit code."""
    project = tomllib.loads(PYPROJECT.read_text(encoding="utf-8"))["project"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--version", default=project["version"])
    parser.add_argument("--source", default=project["urls"].get("Source", ""), help="the repository with the releases")
    parser.add_argument("--docs", default=project["urls"].get("Documentation", ""), help="the documentation site")
    parser.add_argument("--check", action="store_true", help="write nothing, and fail if a file is out of date")
    options = parser.parse_args()
    for name, (pattern, example) in FORMATS.items():
        if not re.fullmatch(pattern, value := getattr(options, name)):
            sys.exit(f'--{name} "{value}" is not valid. Write it as {example}.')

    files = rendered(Release(options.version, options.source, options.docs))
    stale = {path: text for path, text in files.items() if path.read_text(encoding="utf-8") != text}
    names = ", ".join(str(path.relative_to(ROOT)) for path in stale)
    if options.check:
        if stale:
            print(f"Out of date: {names}. Run hack/{Path(__file__).name} and commit.", file=sys.stderr)
        return bool(stale)
    for path, text in stale.items():
        path.write_text(text, encoding="utf-8")
    print(names or "nothing to do", flush=True)
    for generator in ("generate_chart.py", "generate_cli.py"):
        subprocess.run([sys.executable, ROOT / "hack" / generator], check=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
