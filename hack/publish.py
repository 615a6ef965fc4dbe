"""Build the image, and push it and the Helm charts to a registry. Requires Python, a container engine and Helm."""

import argparse
import json
import re
import shutil
import sys
import tempfile
from pathlib import Path

from cluster import node_platforms
from image.build import (
    ENGINES,
    ROOT,
    build,
    check_platform,
    parse_platforms,
    project_version,
    read_sbom,
    run,
    save,
    working_engine,
)

NAME = "homelab-autoscaler"
CHARTS = (NAME, "homelab-pools")
_REGISTRY = re.compile(r"(localhost(:\d+)?|[\w-]+(\.[\w-]+)+(:\d+)?|[\w-]+:\d+)(/[a-z0-9][\w.-]*)*")
"""A host and an optional path. Container tools take a first part without a dot or port for a Docker Hub user."""
HTTP_GUIDE = "docs/guides/image.md#a-registry-that-uses-http"
HTTP_FIX = f"add INSECURE=1, and allow HTTP for the registry on the nodes. See {HTTP_GUIDE}."
_PUSH_HINT = f"Check REGISTRY and log in to the registry. If it uses HTTP, {HTTP_FIX}"


def build_all(engine: str, image: str, platforms: list[str], flags: list[str]) -> list[str]:
    """Build `image` for each platform, and return the names of the builds."""
    builds = [f"{image}-{platform.replace('/', '-')}" for platform in platforms]
    for name, platform in zip(builds, platforms, strict=True):
        build(engine, name, platform, flags)
    return builds


def push_image(engine: str, image: str, builds: list[str], *, insecure: bool) -> str:
    """Push the builds for all platforms as `image`, and return its digest."""
    if engine == "docker":
        return push_with_docker(image, builds)
    return push_with_buildah(engine, image, builds, insecure=insecure)


def push_with_docker(image: str, builds: list[str]) -> str:
    """Push the builds for all platforms as `image`, and return its digest."""
    if len(builds) == 1:
        run("docker", "tag", builds[0], image)
        return _last_digest(run("docker", "push", image, capture=True, hint=_PUSH_HINT))
    for name in builds:
        run("docker", "push", name, hint=_PUSH_HINT)
    run("docker", "buildx", "imagetools", "create", f"--tag={image}", *builds)
    manifest = run("docker", "buildx", "imagetools", "inspect", "--format={{json .Manifest}}", image, capture=True)
    return json.loads(manifest)["digest"]


def push_with_buildah(engine: str, image: str, builds: list[str], *, insecure: bool) -> str:
    """Push the builds for all platforms as one index with Buildah or Podman, and return the index's digest."""
    with tempfile.TemporaryDirectory() as folder:
        index, digest = f"localhost/{NAME}-index:{Path(folder).name}", Path(folder, "digest")
        run(engine, "manifest", "create", index)
        try:
            for name in builds:
                run(engine, "manifest", "add", index, f"containers-storage:{name}")
            push = [engine, "manifest", "push", "--all", *["--tls-verify=false"] * insecure]
            # With --digestfile, Buildah 1.28 ignores a failed push. The second push uploads no layers.
            run(*push, index, f"docker://{image}", hint=_PUSH_HINT)
            run(*push, "--quiet", f"--digestfile={digest}", index, f"docker://{image}", hint=_PUSH_HINT)
        finally:
            run(engine, "manifest", "rm", index, capture=True)
        return digest.read_text(encoding="utf-8").strip()


def package_chart(name: str, repository: str, digest: str, destination: Path) -> Path:
    """Package a chart and return the file. In the operator's chart, the given image becomes the default."""
    with tempfile.TemporaryDirectory() as folder:
        chart = shutil.copytree(ROOT / "charts" / name, Path(folder, name))
        if name == NAME:
            values, readme = chart / "values.yaml", chart / "README.md"
            for key, value in {"repository": repository, "digest": digest}.items():
                # Editing the text keeps the comments, which `helm show values` prints.
                _replace_once(values, rf"(^image:\n(?:  .*\n)*?  {key}: ).*", rf'\1"{value}"')
                _replace_once(readme, rf"(^\| `image\.{key}` \| )`.*?`", rf'\1`"{value}"`')
        run("helm", "package", str(chart), f"--destination={destination}", capture=True)
    return destination / f"{name}-{project_version()}.tgz"


def push_chart(package: Path, registry: str, *, insecure: bool) -> str:
    """Push a packaged chart, and return its digest."""
    hint = f"Log in with `helm registry login`, or skip the push and install from the file {package}."
    command = ["helm", "push", str(package), f"oci://{registry}", *["--plain-http"] * insecure]
    return _last_digest(run(*command, capture=True, hint=hint))


def cosign_flags(key: str) -> list[str]:
    """Return the flags that sign with a private key, or without one if `key` is "keyless"."""
    # The public transparency log would reveal the name of a private registry.
    with_key = [f"--key={key}", "--use-signing-config=false", "--tlog-upload=false"]
    return ["--yes", *with_key * (key != "keyless")]


def sign(references: list[str], sbom: Path, key: str, *, insecure: bool) -> None:
    """Sign each reference with cosign, and attach the SBOM to the first one as a signed attestation."""
    flags = [*cosign_flags(key), *["--allow-http-registry"] * insecure]
    for reference in references:
        run("cosign", "sign", *flags, reference)
    run("cosign", "attest", *flags, "--type=cyclonedx", f"--predicate={sbom}", references[0])


def _replace_once(path: Path, pattern: str, replacement: str) -> None:
    text, count = re.subn(pattern, replacement, path.read_text(encoding="utf-8"), flags=re.MULTILINE)
    if count != 1:
        sys.exit(f"Cannot set the image in the chart's {path.name}. Run hack/generate_chart.py to restore the file.")
    path.write_text(text, encoding="utf-8")


def _last_digest(output: str) -> str:
    return re.findall(r"sha256:[0-9a-f]{64}", output)[-1]


def parse_registry(value: str, target: str) -> str:
    """Return REGISTRY without a scheme. If it is invalid, exit with an example for the make target."""
    registry = re.sub(r"^(oci|https)://", "", value.lower()).rstrip("/")
    if not _REGISTRY.fullmatch(registry):
        sys.exit(
            f'REGISTRY "{registry}" is not a registry host with an optional path. For example, run '
            f"`make {target} REGISTRY=registry.example/me`. If the registry uses HTTP, {HTTP_FIX}"
        )
    return registry


def create_argument_parser(summary: str) -> argparse.ArgumentParser:
    """Return a parser with the options for building and pushing the image."""
    parser = argparse.ArgumentParser(description=summary, epilog="Other flags go to the engine.", allow_abbrev=False)
    parser.add_argument("--registry", default="", help="host and optional path, for example registry.example/me")
    parser.add_argument("--engine", choices=ENGINES)
    parser.add_argument("--platform", default="", help="for example linux/amd64,linux/arm64; default: the nodes'")
    parser.add_argument("--insecure", action="store_true", help="the registry uses HTTP instead of HTTPS")
    return parser


def parse_arguments() -> tuple[argparse.Namespace, list[str]]:
    """Return the options and the flags for the engine. Exit if a problem would otherwise appear after the build."""
    parser = create_argument_parser(__doc__)
    parser.add_argument("--sign", metavar="KEY", help='path of a cosign private key, or "keyless"')
    parser.add_argument("--folder", type=Path, default=ROOT / "dist", help="directory for the charts")
    options, flags = parser.parse_known_args()
    options.platforms = parse_platforms(options.platform)
    options.registry = parse_registry(options.registry, "publish")
    options.platforms = options.platforms or node_platforms()
    for program, purpose in {"helm": "push the charts", **({"cosign": "sign"} if options.sign else {})}.items():
        if not shutil.which(program):
            sys.exit(f"{program} is required to {purpose}, but is not installed. Install it and add it to your PATH.")
    return options, flags


def main() -> None:
    """Publish the image and the charts, and print their digests and the install command."""
    options, flags = parse_arguments()
    engine, version = options.engine or working_engine(), project_version()
    repository, charts = f"{options.registry}/{NAME}", f"{options.registry}/charts"
    image = f"{repository}:{version}"
    plain_http = ["--plain-http"] * options.insecure

    for platform in options.platforms:
        check_platform(engine, platform, flags)
    builds = build_all(engine, image, options.platforms, flags)
    digest = push_image(engine, image, builds, insecure=options.insecure)

    references = [f"{repository}@{digest}"]
    for name in CHARTS:
        package = package_chart(name, repository, digest, options.folder)
        references.append(f"{charts}/{name}@{push_chart(package, charts, insecure=options.insecure)}")

    if options.sign:
        with tempfile.TemporaryDirectory() as folder:
            archive, sbom = Path(folder, "image.tar"), Path(folder, "sbom.cdx.json")
            save(engine, builds[0], archive)
            sbom.write_bytes(read_sbom(archive))
            sign(references, sbom, options.sign, insecure=options.insecure)

    print("\nPublished and signed:" if options.sign else "\nPublished:", *references, sep="\n  ")
    if options.insecure:
        print(f"\nThe nodes can pull the image only if they allow HTTP for the registry. See {HTTP_GUIDE}.")
    source = " ".join([f"oci://{charts}/{NAME} --version {version}", *plain_http])
    print(
        f"\nInstall with:\n  helm install {NAME} {source}"
        f" \\\n    --namespace {NAME}-system --create-namespace --wait"
        " \\\n    --set wakeOnLan.enabled=true"
    )


if __name__ == "__main__":
    main()
