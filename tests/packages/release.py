"""Runs deploy/packages/release without compiling, so that the scenarios open the image file that it publishes."""
import os
import platform
import shutil
import subprocess
import tempfile
import tomllib
from pathlib import Path

REPO = Path(__file__).resolve().parents[2]
# Called as `build FORMAT --arch MACHINE --out DIR`. Only this machine's image is real.
BUILD = """#!/bin/bash -e
mkdir -p "$5"
if [ "$1 $3" = "image $(uname -m)" ]; then
    built=$("$REPO/deploy/packages/build" "$@" --binaries "$BINARIES")
    # The programs are not of the copy's commit, so their version has a suffix.
    package=${built/+*.image/.image}
    [ "$built" = "$package" ] || mv "$built" "$package"
else
    package=$5/carillon-$VERSION.$1-$3.empty
    touch "$package"
fi
echo "$package"
"""


def tagged_copy(copy: Path, version: str) -> None:
    for folder in "deploy", "docs", "tests/stored/interfaces":
        shutil.copytree(REPO / folder, copy / folder)
    shutil.copy(REPO / "Cargo.toml", copy)
    (copy / "deploy/packages/build").write_text(BUILD)
    (copy / "deploy/packages/libraries").write_text("#!/bin/sh\n")

    git = ["git", "-C", copy, "-c", "user.name=test", "-c", "user.email=test@example.org"]
    for command in "init -q", "add .", "commit -qm release", f"tag v{version}":
        subprocess.run([*git, *command.split()], check=True)


def release_image(binaries: Path, out: Path) -> None:
    version = tomllib.loads((REPO / "Cargo.toml").read_text())["package"]["version"]
    name = f"carillon-{version}.image-{platform.machine()}.tar"
    environment = os.environ | {
        "REPO": str(REPO),
        "BINARIES": str(binaries.resolve()),
        "VERSION": version,
        "REPOSITORY_URL": "https://example.org/carillon",
    }

    with tempfile.TemporaryDirectory() as directory:
        copy = Path(directory)
        tagged_copy(copy, version)
        sums = subprocess.check_output([copy / "deploy/packages/release"], env=environment, text=True)

        assert name in sums.split(), f"the release lacks {name}:\n{sums}"
        shutil.copy(copy / f"target/packages/v{version}" / name, out)
