"""Publish a release in three steps, each of which can be repeated. Without a tag, they are a trial run.

stage:  build, scan, push and sign everything, under no version.
draft:  store the release files and the digests in a draft release on GitHub.
finish: publish what the draft contains. The image gets the version's tag last.

Once the registry has a tag with the version, only `finish` does anything. See docs/contributing/releasing.md.
"""

import argparse
import os
import re
import shlex
import shutil
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from image.build import ENGINES, MACHINES, ROOT, check_platform, parse_platforms, project_version, run, save
from publish import CHARTS, NAME, build_all, cosign_flags, package_chart, parse_registry, push_chart, push_image, sign

FOLDER = ROOT / "build" / "release"
DIGESTS = "digests.txt"
"""The commit, and the name and digest of the image and each chart, in the format of GITHUB_OUTPUT."""
STAGING = "staging"
TRIAL = "trial"


@dataclass(frozen=True)
class Target:
    """Where a release goes. `tag` is the Git tag, or "" for a trial run."""

    tag: str
    registry: str
    insecure: bool

    @property
    def release(self) -> str:
        """The name of the release on GitHub."""
        return self.tag or TRIAL

    @property
    def version(self) -> str:
        """The tag that the image and the charts get in the registry."""
        return self.release.removeprefix("v")

    @property
    def repositories(self) -> dict[str, str]:
        """The repository of each chart and of the image, in the order in which they are tagged."""
        charts = {f"{name}-chart": f"{self.registry}/charts/{name}" for name in CHARTS}
        return charts | {"image": f"{self.registry}/{NAME}"}

    def crane(self, *arguments: str) -> str:
        """Run crane, and return its output."""
        return run("crane", *arguments, *["--insecure"] * self.insecure, capture=True)

    def published(self, absent: str = "MANIFEST_UNKNOWN") -> dict[str, str]:
        """Return the digests that have the version's tag. Exit on an error that does not match `absent`."""
        digests = {}
        for key, repository in self.repositories.items():
            try:
                digests[key] = self.crane("digest", f"{repository}:{self.version}").split()[-1]
            except SystemExit as failure:
                if not re.search(absent, str(failure)):
                    raise
        return digests if self.tag else {}  # A trial run replaces the previous one.


def stage(target: Target, options: argparse.Namespace, flags: list[str]) -> None:
    """Write the release files to FOLDER, and push and sign the image and the charts with the tag STAGING."""
    shutil.rmtree(FOLDER, ignore_errors=True)
    # A registry may deny access to a repository that does not exist yet. If it exists, the push is denied too.
    if target.published(absent="MANIFEST_UNKNOWN|NAME_UNKNOWN|DENIED"):
        print(
            f"The registry already has {target.version}, so it is not built again. `make release-finish` completes it."
        )
        return
    if target.tag and target.version != project_version():
        run(sys.executable, str(ROOT / "hack/generate_release.py"), f"--version={target.version}")
    engine, repository = options.engine, target.repositories["image"]
    image, archive = f"{repository}:{project_version()}", FOLDER / "image.tar"

    for platform in options.platforms:
        check_platform(engine, platform, flags)
    builds = build_all(engine, f"{repository}:{STAGING}", options.platforms, flags)
    for name in reversed(builds):  # The archive of the first platform remains, as a release file.
        run(engine, "tag", name, image)
        save(engine, image, archive)
        hint = 'Nothing was pushed. See "Scan for vulnerabilities" in docs/contributing/releasing.md.'
        run(*shlex.split(options.scan), f"docker-archive:{archive}", hint=hint)
    run(sys.executable, "-m", "hatchling", "build", "--target=wheel", f"--directory={FOLDER}")
    run(sys.executable, str(ROOT / "hack/release.py"), image, str(FOLDER), f"--archive={archive}")

    digests = {"image": push_image(engine, f"{repository}:{STAGING}", builds, insecure=target.insecure)}
    for name in CHARTS:
        # Helm always tags a chart with its version, so the chart goes through another repository.
        key, package = f"{name}-chart", package_chart(name, repository, digests["image"], FOLDER)
        digests[key] = push_chart(package, f"{target.registry}/{STAGING}", insecure=target.insecure)
        source = f"{target.registry}/{STAGING}/{name}@{digests[key]}"
        target.crane("copy", source, f"{target.repositories[key]}:{STAGING}")

    references = [f"{target.repositories[key]}@{digest}" for key, digest in digests.items()]
    sign(references, FOLDER / "sbom.cdx.json", options.sign, insecure=target.insecure)
    checksums = FOLDER / "SHA256SUMS"
    run("cosign", "sign-blob", *cosign_flags(options.sign), f"--bundle={checksums}.sigstore.json", str(checksums))

    lines = [f"{key}-name={target.repositories[key]}\n{key}-digest={digest}\n" for key, digest in digests.items()]
    record = f"commit={_commit()}\n{''.join(lines)}"
    (FOLDER / DIGESTS).write_text(record, encoding="utf-8")
    with Path(os.environ.get("GITHUB_OUTPUT", os.devnull)).open("a", encoding="utf-8") as output:
        output.write(record)


def draft(target: Target) -> None:
    """Upload FOLDER to a draft release, which replaces the draft of an earlier run."""
    if not (FOLDER / DIGESTS).exists():
        sys.exit(f"{FOLDER / DIGESTS} does not exist. Run `make release-stage` first.")
    if target.published():
        sys.exit(f"{target.version} is already published in the registry. `make release-finish` completes the release.")
    state = _release_state(target)
    if state == "published":
        sys.exit(f"GitHub already has a release {target.release}. If you created it manually, delete it and run again.")
    if state == "draft":
        run("gh", "release", "delete", target.release, "--yes")
    flags = [
        "--draft",
        "--generate-notes",
        *["--verify-tag"] * bool(target.tag),
        *["--prerelease"] * ("-" in target.tag),
    ]
    files = [str(path) for path in sorted(FOLDER.iterdir()) if path.name != DIGESTS]
    run("gh", "release", "create", target.release, *flags, *files)
    # `finish` needs this file, so it never publishes an incomplete draft.
    run("gh", "release", "upload", target.release, str(FOLDER / DIGESTS))


def finish(target: Target, *, upload_wheel: bool) -> None:
    """Publish the wheel, the charts, the GitHub release and the image. A trial run deletes its draft instead."""
    with tempfile.TemporaryDirectory() as folder:
        run("gh", "release", "download", target.release, f"--pattern={DIGESTS}", "--pattern=*.whl", f"--dir={folder}")
        if not Path(folder, DIGESTS).exists():
            sys.exit(f"The draft {target.release} has no {DIGESTS}, so it is incomplete. Repeat all steps.")
        record = dict(line.split("=") for line in Path(folder, DIGESTS).read_text(encoding="utf-8").splitlines())
        _check_record(target, record)
        # This step is the most likely to fail, so it comes first. The index accepts an identical file again.
        if upload_wheel:
            wheels = map(str, Path(folder).glob("*.whl"))
            run("uv", "publish", "--trusted-publishing=always", *["--dry-run"] * (not target.tag), *wheels)

    def tag(key: str) -> None:
        reference = f"{target.repositories[key]}@{record[f'{key}-digest']}"
        target.crane("tag", reference, target.version)
        print(f"{reference} has the tag {target.version}", flush=True)

    for name in CHARTS:
        tag(f"{name}-chart")
    if not target.tag:
        run("gh", "release", "delete", target.release, "--yes")
    elif _release_state(target) == "draft":
        run("gh", "release", "edit", target.release, "--draft=false")
    tag("image")


def _check_record(target: Target, record: dict[str, str]) -> None:
    """Exit if the content of DIGESTS is from another commit, or would change a published tag."""
    if record["commit"] != _commit():
        sys.exit(f"{target.release} was built from commit {record['commit']}. Release a new version for this one.")
    for key, digest in target.published().items():
        if digest != record[f"{key}-digest"]:
            sys.exit(f"{target.repositories[key]}:{target.version} has other content. Release a new version.")


def _release_state(target: Target) -> str:
    """Return "absent", "draft" or "published"."""
    try:
        is_draft = run("gh", "release", "view", target.release, "--json=isDraft", "--jq=.isDraft", capture=True)
    except SystemExit as failure:
        if "release not found" not in str(failure):
            raise
        return "absent"
    return "draft" if "true" in is_draft.split() else "published"


def _commit() -> str:
    return run("git", "-C", str(ROOT), "rev-parse", "HEAD", capture=True).strip()


def main() -> None:
    """Run one step."""
    parser = argparse.ArgumentParser(description=__doc__, epilog="Other flags go to the engine.", allow_abbrev=False)
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    parser.add_argument("step", choices=("stage", "draft", "finish"))
    parser.add_argument("--tag", default="", help="for example v1.2.3 or v1.2.3-rc.1")
    parser.add_argument("--registry", default="", help="host and optional path, for example registry.example/me")
    parser.add_argument("--insecure", action="store_true", help="the registry uses HTTP instead of HTTPS")
    parser.add_argument("--engine", choices=ENGINES, default="buildah")
    parser.add_argument("--platform", dest="platforms", type=parse_platforms, default=list(MACHINES))
    parser.add_argument("--scan", default="grype", help="the command that scans an image")
    parser.add_argument("--sign", metavar="KEY", default="keyless", help="path of a cosign private key")
    parser.add_argument("--upload-wheel", action="store_true", help="also upload the wheel, with trusted publishing")
    options, flags = parser.parse_known_args()
    expected = f"v{project_version().partition('-')[0]}"
    if options.tag and not re.fullmatch(rf"{re.escape(expected)}(-rc\.[1-9]\d*)?", options.tag):
        sys.exit(
            f'The tag "{options.tag}" does not match the version in pyproject.toml. '
            f"Use {expected} or {expected}-rc.1, or set the version with hack/generate_release.py."
        )
    target = Target(options.tag, parse_registry(options.registry, f"release-{options.step}"), options.insecure)
    match options.step:
        case "stage":
            stage(target, options, flags)
        case "draft":
            draft(target)
        case "finish":
            finish(target, upload_wheel=options.upload_wheel)


if __name__ == "__main__":
    main()
