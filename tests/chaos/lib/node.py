"""One server process of the cluster under test, in a network namespace of its own."""
import os
import shutil
import signal
import time

import harness


class Node(harness.Server):
    def __init__(self, env, idx):
        self.env, self.idx = env, idx
        self.starts = 0
        self.paused = False
        self.up = False                # started and not ended by us
        name = "n%d" % idx
        super().__init__(env.bin, os.path.join(env.dir, name), None, port=9093, name=name, conf_path=env.config,
                         host=env.net.ip[name])

    def command(self):
        e = self.env
        # nsenter execs in place, so the pid is the server's own.
        self.wrap = ["nsenter", "--net=/run/netns/" + self.name, "--"] + list(e.wrapper.get(self.name, []))
        self.args = ["--web.listen-address=:9093", "--cluster.peer-timeout=" + e.peer_timeout, "--log.level=" + e.log_level]
        if e.fixed_names:
            self.args.append("--cluster.peer-name=" + self.name)
        self.args += e.flags_for(self)
        return super().command()

    def start(self):
        """Does not wait until the node is ready."""
        assert not self.running()
        self.starts += 1
        with open(self.log_path, "a") as log:
            log.write("=== start %d at %.3f: %s\n" % (self.starts, time.time(), " ".join(self.command())))
        self.spawn()
        self.up = True
        self.env.note("start %s (%s)" % (self.name, self.host))

    def kill(self):
        self.env.note("kill -9 %s" % self.name)
        self.up = False
        super().kill()

    def stop(self, timeout=40):
        self.env.note("SIGTERM %s" % self.name)
        self.up = False
        t = time.time()
        try:
            super().stop(timeout=timeout)
        except harness.Fail:
            self.env.note("%s ignored SIGTERM for %ss, killed" % (self.name, timeout))
            super().kill()
        self.env.note("%s gone after %.1fs" % (self.name, time.time() - t))

    def pause(self):
        self.env.note("SIGSTOP %s" % self.name)
        self.send_signal(signal.SIGSTOP)
        self.paused = True

    def resume(self):
        self.env.note("SIGCONT %s" % self.name)
        self.send_signal(signal.SIGCONT)
        self.paused = False

    def wipe(self):
        shutil.rmtree(self.storage, ignore_errors=True)

    # -- what it answers, `None` while it does not ------------------------------
    def ask(self, path):
        try:
            answer = self.get(path, timeout=3)
            return answer if answer.status == 200 else None
        except OSError:
            return None

    def cluster(self):
        """(status, own name, [peer names])"""
        answer = self.ask("/api/v2/status")
        if answer is None:
            return None
        c = answer.json()["cluster"]
        return c["status"], c.get("name"), sorted(p["name"] for p in c.get("peers") or [])

    def is_ready(self):
        return self.ask("/-/ready") is not None

    def position(self):
        p = self.metric("alertmanager_peer_position")
        if p is not None:
            return int(p)
        s = self.cluster()
        if s and s[1] in s[2]:
            return s[2].index(s[1])
        return None

    def metric(self, name):
        answer = self.ask("/metrics")
        return None if answer is None else harness.Metrics(answer.text).value(name)

    def silenced(self):
        """Ids of the silences that have not expired."""
        answer = self.ask("/api/v2/silences")
        return None if answer is None else {s["id"] for s in answer.json() if s["status"]["state"] != "expired"}

    def silence_group(self, group, comment="chaos"):
        sid = self.add_silence(harness.silence("group=" + group, comment=comment))
        self.env.note("silence %s acknowledged by %s" % (comment, self.name))
        return sid
