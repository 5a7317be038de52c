"""What operators do with the packages. Each scenario gets a freshly booted `System`."""
import json
import pathlib
import re
import tarfile

from system import PEER_TIMEOUT_SECONDS, Skipped, System, wait_for

DOCS = pathlib.Path(__file__).resolve().parents[2] / "docs"
CONFIG = """route: {receiver: team, group_by: [alertname], group_wait: 0s, group_interval: 1s}
receivers:
  - name: team
    webhook_configs:
      - url: http://localhost:5001/
"""
SCENARIOS = {}


def scenario(function):
    SCENARIOS[function.__name__] = function
    return function


def manual(page, text):
    """The first code block of a page that contains `text`."""
    return next(block for block in (DOCS / page).read_text().split("\n\n") if block.startswith("    ") and text in block)


def install(system, expect=""):
    system.run(manual("debian.md", "apt install"), expect)


def configure(system):
    system.write("/etc/alertmanager/alertmanager.yml", CONFIG)
    system.run(manual("debian.md", "reload"), "--storage.path=/var/lib/alertmanager")
    wait_for("the configuration is loaded", lambda: system.api("receivers")[0]["name"] == "team")


def start_alertmanager(system, flags="--cluster.listen-address="):
    """Starts Debian's Alertmanager with a secret that has a relative path and that only its user can read."""
    system.run("apt install prometheus-alertmanager")
    system.write("/etc/prometheus/alertmanager.yml", CONFIG + "        http_config: {authorization: {credentials_file: token}}\n")
    system.write("/etc/default/prometheus-alertmanager", f'ARGS="{flags}"\nNO_PROXY=localhost\n')
    system.run("""echo secret > /etc/prometheus/token; chown prometheus /etc/prometheus/token; chmod 600 /etc/prometheus/token
                  systemctl reset-failed; systemctl restart prometheus-alertmanager""")
    system.check_state()


def process(system, unit, part):
    """The `cmdline` or `environ` of a service."""
    return system.run(f"cat /proc/$(systemctl show -P MainPID {unit})/{part}").split("\0")[:-1]


@scenario
def removal(system):
    install(system)
    system.check_service("carillon")
    configure(system)
    system.check_state()
    system.run("apt remove carillon")
    assert not system.is_serving()
    install(system)
    system.check_state()
    system.run("apt purge carillon")
    assert system.run("find /etc /usr /var/lib/systemd -name '*carillon*'") == ""
    install(system, "NOT started")
    system.check_service(None)
    system.run("systemctl enable --now carillon")
    system.check_state()


@scenario
def upgrade(system):
    if not (system.packages / "previous").exists():
        raise Skipped("--previous is not given")
    system.run("apt install ./previous/*.deb")
    configure(system)
    system.check_state()
    system.run("echo EDITED=1 >> /etc/default/carillon")
    for package in "./*.deb", "--allow-downgrades ./previous/*.deb", "./*.deb":
        before = system.api("status")["versionInfo"]["revision"]
        system.run(f"apt install {package}")
        after = system.api("status")["versionInfo"]["revision"]
        assert after != before and "EDITED=1" in process(system, "carillon", "environ")
        system.run("carillon --version", f"{after})")
        system.check_state()


@scenario
def takeover(system):
    start_alertmanager(system, "--cluster.listen-address=127.0.0.1:9094 --cluster.settle-timeout 1s \\\n"
                               r"""  '--cluster.label=a \"b\" \\\\d $c %h'""")
    flags = process(system, "prometheus-alertmanager", "cmdline")[1:]
    system.run(manual("debian.md", "dpkg -x"), "/var/lib/prometheus/alertmanager")
    system.check_service("prometheus-alertmanager")
    install(system, "has replaced")
    system.check_service("carillon")
    assert process(system, "carillon", "cmdline")[3:] == flags
    assert "NO_PROXY=localhost" in process(system, "carillon", "environ")
    system.check_state()
    system.run("! carillon-takeover", "running already")
    system.run("echo '# edited' >> /etc/prometheus/carillon.yml")
    system.run(manual("debian.md", "reload"), "Checking '/etc/prometheus/carillon.yml'")
    system.run(manual("migrate.md", "disable --now carillon"))
    system.check_service("prometheus-alertmanager")
    system.check_state()
    system.run("carillon-takeover; dpkg-reconfigure prometheus-alertmanager", "is now /etc/prometheus/carillon.yml.~1~")
    system.run("cat /etc/prometheus/carillon.yml.~1~", "# edited")
    system.check_service("carillon")
    system.check_state()
    system.run("apt purge prometheus-alertmanager; systemctl restart carillon")
    system.check_state()


@scenario
def takeover_in_cluster(system):
    """The package replaces one of three Alertmanagers, then Carillon replaces the others."""
    def flags(node):
        peers = " ".join(f"--cluster.peer=127.0.0.1:9{peer}94" for peer in range(3))
        return (f"--web.listen-address=127.0.0.1:9{node}93 --cluster.listen-address=127.0.0.1:9{node}94 {peers} "
                f"--cluster.peer-timeout={PEER_TIMEOUT_SECONDS}s --cluster.settle-timeout=1s")

    def start(program, node):
        system.run(f"systemd-run -u {program}-{node} {program} --config.file=/etc/prometheus/alertmanager.yml "
                   f"--storage.path=/srv/{node} {flags(node)}")

    def check_cluster():
        for port in system.ports:
            wait_for(f"port {port} counts three members",
                     lambda: "\nalertmanager_cluster_members 3\n" in system.attempt(f"curl -s localhost:{port}/metrics").stdout)
            wait_for(f"port {port} has settled", lambda: system.api("status", port=port)["cluster"]["status"] == "ready")
        system.check_state()

    start_alertmanager(system, flags(0))
    for node in 1, 2:
        start("prometheus-alertmanager", node)
    system.ports += [9193, 9293]
    check_cluster()
    install(system, "has replaced")
    check_cluster()
    for node in 1, 2:
        system.run(f"systemctl stop prometheus-alertmanager-{node}")
        start("carillon", node)
        check_cluster()


@scenario
def takeover_with_own_paths(system):
    system.run("install -d -m 777 '/srv/alert data'")
    system.write("/srv/am.yml", CONFIG)
    start_alertmanager(system, "--config.file srv/am.yml '--storage.path=/srv/alert data/' --cluster.listen-address ''")
    install(system, "has replaced")
    assert process(system, "carillon", "cmdline")[1:3] == ["--config.file=/srv/am.yml", "--storage.path=/srv/alert data"]
    system.check_state()


@scenario
def takeover_after_removal(system):
    start_alertmanager(system)
    system.run("apt remove prometheus-alertmanager")
    system.write("/etc/default/prometheus-alertmanager", 'ARGS=""\n')
    install(system, "has replaced")
    system.check_state()


@scenario
def failed_takeover(system):
    start_alertmanager(system)
    system.run("systemctl edit --stdin prometheus-alertmanager", stdin="[Service]\nNice=1\n")
    install(system, "customizes Alertmanager")
    system.check_service("prometheus-alertmanager")
    for fault, message, repair in [
        ("install -D /dev/null /var/lib/alertmanager/nflog", "another installation", "rm -r /var/lib/alertmanager"),
        ("echo 'typo: 1' >> /etc/prometheus/alertmanager.yml", "typo", "sed -i /typo/d /etc/prometheus/alertmanager.yml"),
        (r"printf '[Service]\nExecStartPre=false\n' | systemctl edit --stdin carillon", "running again",
         "rm /etc/systemd/system/carillon.service.d/override.conf"),
    ]:
        system.run(f"{fault}; ! carillon-takeover --ignore-overrides", message)
        system.check_service("prometheus-alertmanager")
        system.run(repair)
    system.check_state()
    system.run("carillon-takeover --ignore-overrides")
    system.check_service("carillon")
    system.check_state()


@scenario
def operation(system):
    install(system)
    configure(system)
    system.check_state()
    system.run(manual("debian.md", "journalctl"), "Listening on")
    system.run(manual("reference/api.md", "decisions").replace("Hello", "SilencedAlert0"), next(iter(system.silences)))
    system.run("cd /etc/alertmanager\n" + manual("reference/carillonctl.md", "alert query") + "\ncat s.json", "new disks")

    system.run("echo typo >> /etc/alertmanager/alertmanager.yml; systemctl reload carillon")
    wait_for("the status shows the failure", lambda: re.search("Status:.*(fail|not)", system.run("systemctl status carillon")))
    configure(system)

    # Backup and restore.
    system.run("""systemctl stop carillon; cd /var/lib/alertmanager; cp silences nflog /root; rm -r /var/lib/alertmanager/*
                  install -o alertmanager /root/silences /root/nflog .; systemctl start carillon""")
    system.check_state()

    # From one node to three.
    peers = " ".join(f"--cluster.peer=127.0.0.1:9{node}94" for node in range(3))
    system.write("/etc/default/carillon", f'CARILLON_ARGS="--cluster.listen-address=127.0.0.1:9094 {peers}"\n')
    system.run("systemctl restart carillon")
    for node in 1, 2:
        system.run(f"systemd-run carillon --config.file=/etc/alertmanager/alertmanager.yml --storage.path=/srv/{node} "
                   f"--web.listen-address=127.0.0.1:9{node}93 --cluster.listen-address=127.0.0.1:9{node}94 {peers}")
    doctor = re.sub(r"am-(\d):9093", lambda host: f"127.0.0.1:9{int(host[1]) - 1}93", manual("cluster.md", "doctor"))
    wait_for("the cluster is healthy", lambda: system.attempt(doctor).returncode == 0)
    system.check_state()

    # A login.
    system.run("apt install apache2-utils")
    system.run(manual("access.md", "htpasswd"), stdin="secret\nsecret\n")
    system.run("""sed -i 's|ARGS="|&--web.config.file=/etc/alertmanager/web.yml |' /etc/default/carillon
                  systemctl restart carillon""")
    system.run("curl -s localhost:9093/api/v2/status", "Unauthorized")
    system.run("curl -su alice:secret localhost:9093/api/v2/status", "versionInfo")

    # TLS.
    system.run("""cd /etc/alertmanager
                  openssl req -x509 -noenc -subj /CN=localhost -keyout web.key -out web.crt; chown alertmanager web.key""")
    system.run(manual("access.md", "tls_server_config") + "\nsystemctl restart carillon")
    system.run("curl -su alice:secret --cacert /etc/alertmanager/web.crt https://localhost:9093/api/v2/status", "versionInfo")


@scenario
def shadow(system: System) -> None:
    """The shadow's guide, with its unit, beside Debian's Alertmanager and a configuration that only its group can read."""
    start_alertmanager(system, "--cluster.listen-address=127.0.0.1:9094 --cluster.settle-timeout=1s")
    system.run("chgrp prometheus /etc/prometheus/alertmanager.yml; chmod 640 /etc/prometheus/alertmanager.yml")

    # The guide's commands are for a clone in which the programs were built.
    system.write("/srv/carillon-shadow.service", (DOCS.parent / "deploy/systemd/carillon-shadow.service").read_text())
    system.run("""dpkg -x ./*.deb /srv/unpacked; cd /srv; mkdir -p target deploy/systemd
                  mv unpacked/usr/bin target/release; mv carillon-shadow.service deploy/systemd""")
    system.run("cd /srv\n" + manual("shadow.md", "install -m 755"))
    system.run("""sed -i -e s,/etc/alertmanager/,/etc/prometheus/, -e 's/^#SupplementaryGroups=.*/SupplementaryGroups=prometheus/' \\
                      /etc/systemd/system/carillon-shadow.service""")
    system.run(manual("shadow.md", "enable --now"))

    def report() -> str:
        return system.run(manual("shadow.md", "9095 report"))

    wait_for("the shadow has read the alerts", lambda: system.api("alerts", port=9095))
    system.check_state()
    wait_for("the Report has compared a notification", lambda: "1 the same, 0 missed" in report())
    system.run("systemctl restart carillon-shadow")
    assert "1 the same, 0 missed" in report(), report()

    system.run(manual("shadow.md", "disable --now"))
    assert system.run("find /etc/systemd /var/lib -name 'carillon-shadow*'") == ""
    system.check_service("prometheus-alertmanager")
    system.check_state()


@scenario
def shells(system):
    system.run("apt install bash-completion zsh fish man-db")
    install(system)
    for program, typed, completed in ("carillon", "--storage.p", "--storage.path"), ("carillonctl", "check-c", "check-config"):
        system.run(f"man {program}", completed)
        system.run(f"whatis {program}", "Alertmanager")
        system.run(f"fish -c 'complete -C \"{program} {typed}\"'", completed)
        for shell, setup in ("bash", ". /etc/bash_completion"), ("zsh -f", "autoload compinit; compinit -u"):
            # Presses Tab in a terminal, then echoes the completed line.
            system.run("TERM=xterm timeout 60 zsh -f", f"got {program} {completed}", stdin=rf"""
                zmodload zsh/zpty; zpty t {shell} -i
                zpty -w t '{setup}; PS1=rea""dy'; zpty -r t text '*ready*'
                zpty -w t $'{program} {typed}\t\C-aecho g""ot \C-e e""nd'; zpty -r t text '*got*end*'
                print -r -- $text""")


@scenario
def rpm(system):
    # Debian's packages are not in rpm's database, hence --nodeps.
    system.run("apt install rpm procps; rpm -U --nodeps ./*.rpm; systemctl enable --now carillon")
    configure(system)
    system.check_state()
    before = process(system, "carillon", "environ")
    system.run("rpm --reinstall --nodeps ./*.rpm")
    assert process(system, "carillon", "environ") != before, "the service was not restarted"
    system.check_state()
    system.run("rpm -e carillon; test -s /var/lib/alertmanager/silences")
    system.check_service(None)


def run_in_own_root(system, options, command):
    """Runs a server with /srv/root as its root directory, and restarts it."""
    system.run("mkdir -p /srv/root/etc/alertmanager; cp /etc/hosts /etc/resolv.conf /srv/root/etc")
    system.write("/srv/root/etc/alertmanager/alertmanager.yml", CONFIG)
    system.run(f"systemd-run -u server -p RootDirectory=/srv/root {options} {command} --cluster.listen-address=")
    system.check_state()
    system.run("systemctl restart server")
    system.check_state()


@scenario
def static(system):
    if not (system.packages / "static").exists():
        raise Skipped("the server of --static does not exist")
    system.run("mkdir /srv/root; tar -C /srv/root --strip-components=1 -xf static/*.tar.gz")
    run_in_own_root(system, "", "/carillon --config.file=/etc/alertmanager/alertmanager.yml")
    system.run("chroot /srv/root /carillonctl --alertmanager.url=http://localhost:9093 alert", "Alert0")


def documented_image():
    return re.search(r"image: (carillon:\S+)", (DOCS.parent / "deploy/docker/compose.yml").read_text())[1]


@scenario
def image(system):
    """Reads the released file by its manifest.json, as Docker's classic store does."""
    with tarfile.open(next(system.packages.glob("*.tar"))) as archive:
        manifest, = json.load(archive.extractfile("manifest.json"))
        config = json.load(archive.extractfile(manifest["Config"]))["config"]
    assert f"docker.io/library/{documented_image()}" in manifest["RepoTags"], manifest

    for layer in manifest["Layers"]:
        system.run(f"mkdir -p /srv/root; tar -xOf ./*.tar {layer} | tar -xC /srv/root --numeric-owner")
    user, group = config["User"].split(":")
    run_in_own_root(system, f"--uid={user} --gid={group} --working-directory={config['WorkingDir']}",
                    " ".join(config["Entrypoint"] + config["Cmd"]))
    system.run("chroot /srv/root sh -c 'wget -qO- http://127.0.0.1:9093/-/healthy'", "OK")
    system.run("chroot /srv/root amtool --alertmanager.url=http://localhost:9093 alert", "Alert0")


@scenario
def container(system):
    """Podman runs the released image with its defaults, and replaces the container while keeping the volume."""
    system.write("/srv/alertmanager.yml", CONFIG)
    system.run("apt install podman crun")
    # The system's root is an overlay already, and has no cgroups or network to hand out.
    system.write("/etc/containers/storage.conf",
                 '[storage]\ndriver = "vfs"\ngraphroot = "/srv/containers"\nrunroot = "/run/containers"\n')
    system.write("/etc/containers/containers.conf", '[containers]\nnetns = "host"\ncgroups = "disabled"\nkeyring = false\n')
    image = documented_image()
    system.run("podman load -i ./*.tar", image)

    def start(options=""):
        system.run(f"podman run -d --pull=never --replace --name=server {options} -v state:/alertmanager "
                   f"-v /srv/alertmanager.yml:/etc/alertmanager/alertmanager.yml:ro {image}")
        system.check_state()

    start()
    system.run("podman exec server wget -qT 2 -O- http://127.0.0.1:9093/-/healthy", "OK")
    system.run("podman exec server amtool --alertmanager.url=http://localhost:9093 alert", "Alert0")
    system.run("podman stop server; podman inspect -f 'exit {{.State.ExitCode}}' server", "exit 0")
    start("--read-only --cap-drop=all --security-opt=no-new-privileges")
    system.run("podman kill server")
    start()

    # Some platforms choose the user at random, in group 0.
    system.run("podman rm -f server; podman volume rm state")
    system.forget_state()
    start("--user=1000620000:0")
