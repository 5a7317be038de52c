"""Status, receivers, health, reload, unknown routes, headers, prefixes."""
import json
import re
import subprocess

from lib import alert, case, conf, free_port, now, parse_time, register

TOPIC = "http"


@case("/-/healthy and /-/ready answer OK to GET and an empty 200 to HEAD")
def health(t):
    am = t.am(conf())
    for p in ("/-/healthy", "/-/ready"):
        r = t.code(am.get(p), 200, p)
        t.eq((r.body, r.header("Content-Type")), (b"OK", "text/plain; charset=utf-8"), p)
        t.eq(t.code(am.req("HEAD", p), 200, "HEAD " + p).body, b"", "HEAD " + p)


@case("/-/reload: POST 200 with an empty body, GET 405")
def reload(t):
    am = t.am(conf())
    t.eq(t.code(am.reload(), 200).body, b"", "body")
    r = t.code(am.get("/-/reload"), 405)
    t.isin("POST", r.header("Allow", ""), "Allow")


for _p in ("alerts", "status", "silences", "receivers"):
    def _v1(t, p=_p):
        r = t.code(t.am(conf()).get("/api/v1/" + p), 410)
        t.eq(r.header("Content-Type"), "application/json", "content type")
        t.eq(r.json(), {"status": "deprecated", "error":
                        "The Alertmanager v1 API was deprecated in version 0.16.0 and is removed as of version 0.27.0"
                        " - please use the equivalent route in the v2 API"}, "answer")
    register(__name__, "v1_gone_" + _p.replace("/", "_"), "GET /api/v1/%s is answered with 410 and a JSON text" % _p, _v1)


@case("unknown routes: plain text 404 outside the API, JSON 404 inside")
def unknown_routes(t):
    am = t.am(conf())
    r = t.code(am.get("/nosuch"), 404)
    t.eq((r.text.strip(), r.header("Content-Type")), ("404 page not found", "text/plain; charset=utf-8"), "/nosuch")
    t.code(am.get("/api/v1/nosuch"), 404, "/api/v1/nosuch")
    r = t.code(am.get("/api/v2/nosuch"), 404)
    t.eq(r.json(), {"code": 404, "message": "path /api/v2/nosuch was not found"}, "/api/v2/nosuch")
    t.eq(r.header("Content-Type"), "application/json", "content type")


@case("API answers carry Cache-Control: no-store and Vary: Origin")
def cache_headers(t):
    am = t.am(conf())
    for p in ("alerts", "silences", "status", "receivers", "alerts/groups", "nosuch"):
        r = am.get("/api/v2/" + p)
        t.eq((r.header("Cache-Control"), r.header("Vary")), ("no-store", "Origin"), "headers of /api/v2/" + p)


def cors_headers(am, method, path, origin):
    """The CORS headers of the response, by the last word of their names."""
    r = am.req(method, path, headers={"Origin": origin, "Access-Control-Request-Method": "POST",
                                      "Access-Control-Request-Headers": "content-type"})
    return {name.lower().rsplit("-")[-1]: value for name, value in r.headers if name.lower().startswith("access-control-")}


@case("CORS: by default no other origin is allowed", improves="before 0.34.2 every origin is allowed")
def cors(t):
    am = t.am(conf())
    for method in ("GET", "OPTIONS"):
        t.eq(cors_headers(am, method, "/api/v2/alerts", "http://ui.example"), {}, method)


@case("CORS: --web.cors.origin lets matching origins use the API", improves="before 0.34.2 the flag is unknown")
def cors_origin(t):
    am = t.am(conf(), r"--web.cors.origin=http://ui\.example")
    origin = "http://ui.example"
    t.eq(cors_headers(am, "GET", "/api/v2/alerts", origin).get("origin"), origin, "allowed origin")
    got = cors_headers(am, "OPTIONS", "/api/v2/alerts", origin)
    t.eq((got.get("origin"), "POST" in got.get("methods", ""), "content-type" in got.get("headers", "")),
         (origin, True, True), "preflight")
    t.eq(cors_headers(am, "GET", "/api/v2/alerts", origin + ".other.example"), {}, "a longer origin")
    t.eq(cors_headers(am, "GET", "/metrics", origin), {}, "outside the API")


@case("status has cluster, config, uptime and versionInfo with their fields")
def status(t):
    am = t.am(conf())
    s = am.status()
    t.keys(s, ["cluster", "config", "uptime", "versionInfo"])
    t.keys(s["versionInfo"], ["branch", "buildDate", "buildUser", "goVersion", "revision", "version"], "versionInfo")
    t.keys(s["config"], ["original"], "config")
    t.near((now() - parse_time(s["uptime"])).total_seconds(), 0, 30, "age of uptime (the start time)")
    t.ok(re.match(r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}", s["uptime"]), "uptime has milliseconds", s["uptime"])


@case("with clustering off the status is disabled, without a name and without peers")
def status_disabled(t):
    am = t.am(conf())
    t.eq(am.status()["cluster"], {"peers": [], "status": "disabled"}, "cluster")
    t.eq(am.metric("alertmanager_cluster_enabled"), 0, "alertmanager_cluster_enabled")


@case("receivers are listed in file order with their labels, unused ones too")
def receivers(t):
    cfg = conf(labels={"default": {"team": "x"}})
    cfg["receivers"] += [{"name": "b"}, {"name": "a", "labels": {"team": "y"}}]
    am = t.am(cfg)
    t.eq(am.get("/api/v2/receivers").json(), [
        {"name": "default", "labels": {"name": "default", "team": "x"}}, {"name": "b", "labels": {"name": "b"}},
        {"name": "a", "labels": {"name": "a", "team": "y"}}], "receivers")
    t.eq([r["name"] for r in am.get("/api/v2/receivers", receiver_matchers='team="y"').json()], ["a"], "receiver_matchers")


@case("--web.route-prefix moves every end point; / redirects to it")
def route_prefix(t):
    am = t.am(conf(), "--web.route-prefix=/am", prefix="/am")
    am.send(alert("a"))
    t.eq(am.alert_names(), ["a"], "alerts under the prefix")
    t.code(am.get("/metrics"), 200, "/am/metrics")
    for p in ("/-/ready", "/metrics", "/api/v2/status"):
        t.code(am.req("GET", p, prefix=False), 404, p)
    r = t.code(am.req("GET", "/", prefix=False), 302, "/")
    t.eq(r.header("Location"), "/am", "Location")


@case("the path of --web.external-url is the default route prefix")
def external_url_prefix(t):
    hook = t.hook()
    am = t.am(conf(hook), "--web.external-url=http://am.example:1234/sub/path/", prefix="/sub/path")
    am.send(alert("a"))
    t.eq(hook.wait(1)[0].json["externalURL"], "http://am.example:1234/sub/path", "externalURL in the notification")
    t.code(am.req("GET", "/-/ready", prefix=False), 404, "/-/ready without prefix")


@case("--web.route-prefix=/ keeps the routes at the root although external-url has a path")
def external_url_root(t):
    am = t.am(conf(), "--web.external-url=http://am.example/sub", "--web.route-prefix=/")
    t.code(am.get("/api/v2/status"), 200)


@case("--version names the program and exits 0")
def version(t):
    p = subprocess.run([t.opts.bin, "--version"], capture_output=True, text=True, timeout=20)
    t.eq(p.returncode, 0, "exit code")
    t.ok(re.match(r"^[a-z]+, version \d+\.\d+", p.stdout + p.stderr), "first line", (p.stdout + p.stderr)[:100])


@case("--help lists the flags of Alertmanager and exits 0")
def help_flags(t):
    p = subprocess.run([t.opts.bin, "--help"], capture_output=True, text=True, timeout=20)
    t.eq(p.returncode, 0, "exit code")
    missing = [f for f in ("config.file", "storage.path", "data.retention", "data.maintenance-interval",
                           "silences.max-silences", "silences.max-silence-size-bytes", "alerts.gc-interval",
                           "alerts.per-alertname-limit", "dispatch.maintenance-interval", "dispatch.start-delay",
                           "web.listen-address", "web.config.file", "web.external-url", "web.route-prefix",
                           "web.get-concurrency", "web.timeout", "cluster.listen-address", "cluster.advertise-address",
                           "cluster.peer-name", "cluster.peer", "cluster.peer-timeout", "cluster.peers-resolve-timeout",
                           "cluster.gossip-interval", "cluster.pushpull-interval", "cluster.tcp-timeout",
                           "cluster.probe-timeout", "cluster.probe-interval", "cluster.settle-timeout",
                           "cluster.reconnect-interval", "cluster.reconnect-timeout", "cluster.tls-config",
                           "cluster.label", "enable-feature", "log.level", "log.format") if "--" + f not in p.stdout + p.stderr]
    t.eq(missing, [], "flags missing from --help")


@case("an unknown flag ends the start with a non-zero exit code")
def unknown_flag(t):
    code, _ = t.exits(conf(), "--no.such-flag=1")
    t.ok(code > 0, "exit code above 0", code)


@case("CORS: a preflight for DELETE is not allowed")
def cors_delete(t):
    am = t.am(conf())
    r = am.req("OPTIONS", "/api/v2/silence/5e2a2b5e-1e5f-4b7c-8e1a-111111111111",
               headers={"Origin": "http://ui.example", "Access-Control-Request-Method": "DELETE"})
    t.eq((r.header("Access-Control-Allow-Origin"), r.header("Access-Control-Allow-Methods")), (None, None), "CORS headers")


@case("wrong methods outside the API are answered with 405")
def methods(t):
    am = t.am(conf())
    for m, p in (("POST", "/metrics"), ("PUT", "/-/healthy"), ("POST", "/-/ready"), ("DELETE", "/-/reload")):
        t.code(am.req(m, p, body=b""), 405, "%s %s" % (m, p))


@case("several --web.listen-address are all served")
def two_addresses(t):
    am = t.new(conf())
    other = free_port()
    am.args += ["--web.listen-address=127.0.0.1:%d" % am.port, "--web.listen-address=127.0.0.1:%d" % other]
    am.start()
    am.send(alert("a"))
    am.port = other
    t.eq(am.alert_names(), ["a"], "alerts through the second address")


@case("a listen address in use ends the start with a non-zero exit code")
def address_in_use(t):
    am = t.am(conf())
    code, _ = t.exits(conf(), port=am.port)
    t.ok(code > 0, "exit code above 0", code)


@case("an unknown --enable-feature ends the start with a non-zero exit code and names it")
def unknown_feature(t):
    code, log = t.exits(conf(), "--enable-feature=nope")
    t.ok(code > 0, "exit code above 0", code)
    t.isin("unknown option 'nope' for --enable-feature", log, "log")


@case("--log.format=json writes one JSON object per line with time, level and msg")
def log_json(t):
    am = t.am(conf(), "--log.format=json")
    am.stop()
    lines = am.log().strip().splitlines()
    t.ok(len(lines) >= 2, "some lines", lines)
    for x in lines:
        o = json.loads(x)
        t.ok({"time", "level", "msg"} <= set(o), "keys of a log line", sorted(o))
