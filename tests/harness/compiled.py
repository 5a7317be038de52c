"""Small programs that are compiled when they are first needed, into target/harness."""
import hashlib
import os
import pathlib
import shutil
import subprocess
import uuid

HERE = pathlib.Path(__file__).resolve().parent


def target():
    """Cargo's target directory."""
    return pathlib.Path(os.environ.get("CARGO_TARGET_DIR") or HERE.parents[1] / "target")


def built(name):
    """Where `cargo build --release` leaves a program."""
    return str(target() / "release" / name)


def compiled(source, *command):
    """The program that `command -o PROGRAM SOURCE` makes."""
    source = pathlib.Path(source)
    program = target() / "harness" / f"{source.stem}-{hashlib.sha256(source.read_bytes()).hexdigest()[:16]}"
    if not program.exists():
        program.parent.mkdir(parents=True, exist_ok=True)
        # Runs in pid namespaces of their own all have the same pid.
        own = f"{program}.{uuid.uuid4().hex}"
        subprocess.run([*command, "-o", own, str(source)], check=True)
        os.replace(own, program)
    return str(program)


def clock_ahead(seconds):
    """What to put before a command so that its wall clock is `seconds` ahead; `None` where no C compiler is."""
    if not shutil.which("cc"):
        return None
    return [compiled(HERE / "clockshift.c", "cc", "-O2", "-Wall"), str(round(seconds))]
