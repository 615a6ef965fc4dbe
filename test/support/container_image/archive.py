"""Reads the image tarball that `make image-archive` writes."""

import json
import tarfile
import zlib


class ImageArchive:
    """An image tarball.

    Attributes:
        names: The image's tags.
        platform: For example `linux/arm64`.
        config: The image's runtime configuration.
        digests: The digest of each layer, lowest layer first.
        layers: The tar entries of each layer by path, without directories.
    """

    def __init__(self, path):
        self.path = path
        with tarfile.open(path) as image:
            (manifest,) = json.load(image.extractfile("manifest.json"))
            self.description = json.load(image.extractfile(manifest["Config"]))
        self.names, self._members = manifest["RepoTags"], manifest["Layers"]
        self.config, self.digests = self.description["config"], self.description["rootfs"]["diff_ids"]
        self.platform = "{os}/{architecture}".format_map(self.description)
        self.layers = [{entry.name: entry for entry in layer if not entry.isdir()} for layer in self._open_layers()]

    def _open_layers(self):
        with tarfile.open(self.path) as image:
            for member in self._members:
                with tarfile.open(fileobj=image.extractfile(member)) as layer:
                    yield layer

    def contents(self):
        """Yield each layer as an uncompressed tar file."""
        for layer in self._open_layers():
            layer.fileobj.seek(0)
            yield layer.fileobj.read()

    def elf_machines(self):
        """Yield the path and the ELF header's `e_machine` of each program and shared library."""
        for layer in self._open_layers():
            for entry in layer:
                if entry.isfile() and (header := layer.extractfile(entry).read(20)).startswith(b"\x7fELF"):
                    yield entry.name, int.from_bytes(header[18:], "little")

    def megabytes(self):
        """Return (uncompressed, compressed) megabytes for each layer."""
        return [(len(content) / 1e6, len(zlib.compress(content)) / 1e6) for content in self.contents()]
