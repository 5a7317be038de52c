"""Mock receivers: an HTTP server and a mail server that record what they get and answer as they are told to."""
import base64
import hashlib
import hmac
import http.server
import json
import select
import socket
import socketserver
import ssl
import threading
import time


class Log:
    """What mocks got, in order of arrival. Several mocks may share one."""

    def __init__(self):
        self.cond = threading.Condition()
        self.events = []

    def add(self, event):
        with self.cond:
            self.events.append(event)
            self.cond.notify_all()

    def all(self):
        with self.cond:
            return list(self.events)

    def wait_until(self, holds, timeout):
        """What `holds` says of all events as soon as that is true, else `None` after `timeout` seconds."""
        with self.cond:
            return self.cond.wait_for(lambda: holds(list(self.events)), timeout) or None

    def wait_count(self, n, timeout):
        return self.wait_until(lambda events: len(events) >= n, timeout) is not None

    def wait_quiet(self, quiet, timeout):
        """Wait until nothing new arrived for `quiet` seconds."""
        end = time.monotonic() + timeout
        while time.monotonic() < end:
            if not self.wait_count(len(self.all()) + 1, quiet):
                return


class Request:
    """One received request, and how it ended."""

    def __init__(self, handler, body):
        self.handler = handler
        self.method, self.path, self.headers, self.body = handler.command, handler.path, handler.headers, body
        self.client = handler.client_address[0]
        self.at = time.time()
        self.t = time.monotonic()
        self.status = 0             # what was answered; 0: nothing
        self.done = None            # when
        self.aborted = False        # the sender left before the answer

    @property
    def json(self):
        return json.loads(self.body)


class HttpHandler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server_version, sys_version = "mock", ""
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def read_body(self):
        """The whole body, chunked or not; `None` if the sender left in the middle."""
        if "chunked" in (self.headers.get("Transfer-Encoding") or "").lower():
            out = b""
            while size := int(self.rfile.readline().split(b";")[0].strip() or b"0", 16):
                out += self.rfile.read(size)
                self.rfile.readline()
            while self.rfile.readline().strip():
                pass
            return out
        size = int(self.headers.get("Content-Length") or 0)
        body = self.rfile.read(size) if size else b""
        return body if len(body) == size else None

    def serve(self):
        body = self.read_body()
        if body is None:
            self.close_connection = True
            return
        request = self.server.mock.request_class(self, body)
        reply = self.server.mock.answer(request)
        if self.stays(reply.get("delay", 0)) and not reply.get("drop"):
            self.reply(request, reply)
            return
        request.aborted, request.done = not reply.get("drop"), time.time()
        self.close_connection = True

    def stays(self, delay):
        """Wait; false if the sender leaves meanwhile, or the mock ends."""
        end = time.monotonic() + delay
        while (left := end - time.monotonic()) > 0:
            if self.server.mock.closing.wait(min(left, 0.05)):
                return False
            if not isinstance(self.connection, ssl.SSLSocket) and select.select([self.connection], [], [], 0)[0]:
                if not self.connection.recv(1, socket.MSG_PEEK):
                    return False
        return True

    def reply(self, request, reply):
        body, headers = reply.get("body", b""), dict(reply.get("headers") or {})
        if not isinstance(body, (str, bytes)):
            body = json.dumps(body)
            headers.setdefault("Content-Type", "application/json")
        body = body.encode() if isinstance(body, str) else body
        request.status, request.done = int(reply.get("status", 200)), time.time()
        try:
            self.send_response(request.status)
            for name, value in headers.items():
                self.send_header(name, value)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            if self.command != "HEAD":
                self.wfile.write(body)
        except OSError:
            request.aborted = self.close_connection = True

    do_GET = do_POST = do_PUT = do_DELETE = do_PATCH = do_HEAD = serve

    def handle(self):
        try:
            super().handle()
        except (OSError, ValueError):
            pass


class _Listener(http.server.ThreadingHTTPServer):
    daemon_threads = True
    block_on_close = False
    request_queue_size = 512

    def server_bind(self):      # the inherited one looks up a name
        socketserver.TCPServer.server_bind(self)
        self.server_name, self.server_port = self.server_address[:2]

    def handle_error(self, *_):
        pass

    def finish_request(self, request, client_address):
        if self.mock.tls is None:
            return super().finish_request(request, client_address)
        request.settimeout(10)
        with self.mock.tls.wrap_socket(request, server_side=True) as encrypted:
            encrypted.settimeout(None)
            super().finish_request(encrypted, client_address)


class HttpMock:
    """`answer` gets each request and says how to answer it: a map with `status` (200), `headers`, `body` (text, bytes, or
    what becomes JSON), `delay` (seconds), `drop` (close without an answer). A subclass may define it as a method."""

    request_class = Request

    def __init__(self, answer=None, host="127.0.0.1", port=0, tls=None, handler=HttpHandler):
        if answer:
            self.answer = answer
        self.tls, self.closing = tls, threading.Event()
        listener = type("Listener", (_Listener,), {"address_family": socket.AF_INET6 if ":" in host else socket.AF_INET})
        self._server = listener((host, port), handler)
        self._server.mock = self
        self.port = self._server.server_address[1]
        self.address = ("[%s]:%d" if ":" in host else "%s:%d") % (host, self.port)
        self.url = "http%s://%s" % ("s" if tls else "", self.address)
        threading.Thread(target=self._server.serve_forever, args=(0.05,), daemon=True).start()

    def answer(self, request):
        return {}

    def close(self):
        self.closing.set()
        self._server.shutdown()
        self._server.server_close()


class SmtpMock:
    """A mail server. Each session is recorded in `log` when it ends: commands, tls, ehlo, auth, from, rcpt, data.

    options, all optional:

    starttls: offer STARTTLS             auth: list of mechanisms to offer
    auth_after_tls: offer AUTH only once the channel is encrypted
    users: {name: password}; without it everybody may log in
    strict: refuse long commands as Dovecot does, and long lines of a mail as Exim does
    echo: refuse XOAUTH2 by repeating it, as servers do that do not understand it
    greeting: what the server says first, with its code
    extensions: more EHLO lines          fail: [{stage, code, text, times}]
    """

    def __init__(self, options=None, log=None, host="127.0.0.1", tls=None, implicit=False):
        self.log = log or Log()
        self.options, self.tls, self.implicit = options or {}, tls, implicit
        self.lock = threading.Lock()
        self.fail = [dict(f, left=f.get("times", 1)) for f in self.options.get("fail", [])]
        self.users = self.options.get("users")
        mock = self

        class Handler(socketserver.BaseRequestHandler):
            def handle(self):
                mock.serve(self.request)

        class Listener(socketserver.ThreadingTCPServer):
            allow_reuse_address = daemon_threads = True
            block_on_close = False
            address_family = socket.AF_INET6 if ":" in host else socket.AF_INET

        self._server = Listener((host, 0), Handler)
        self.port = self._server.server_address[1]
        self.address = "%s:%d" % (host, self.port)
        threading.Thread(target=self._server.serve_forever, args=(0.05,), daemon=True).start()

    def close(self):
        self._server.shutdown()
        self._server.server_close()

    def failure(self, stage):
        """The answer that a `fail` rule has for this stage."""
        with self.lock:
            for f in self.fail:
                if f["stage"].upper() == stage and f["left"] != 0:
                    f["left"] -= f["left"] > 0
                    return "%d %s" % (f["code"], f.get("text", "no"))
        return None

    def recipient_failure(self, recipient):
        """The answer to RCPT, unless `recipient` is accepted."""
        return self.failure("RCPT")

    def serve(self, sock):
        s = {"commands": [], "tls": "none", "ehlo": None, "auth": None, "from": None, "rcpt": [], "data": None, "kind": "smtp"}
        sock.settimeout(30)
        try:
            if self.implicit:
                s["tls"] = "handshake failed"
                sock = self.tls.wrap_socket(sock, server_side=True)
                s["tls"] = "implicit"
            _Session(self, sock, s).run()
        except (OSError, ValueError):
            pass
        finally:
            sock.close()
            self.log.add(s)


class _Session:
    def __init__(self, mock, sock, record):
        self.mock, self.record = mock, record
        self.use(sock)

    def use(self, sock):
        self.sock, self.stream = sock, sock.makefile("rb")

    def say(self, line):
        self.sock.sendall(line.encode() + b"\r\n")

    def read(self):
        line = self.stream.readline()
        if not line:
            raise OSError("closed")
        return line

    def read_text(self):
        return self.read().rstrip(b"\r\n").decode("utf-8", "replace")

    def run(self):
        if refused := self.mock.failure("CONNECT"):
            return self.say(refused)
        self.say(self.mock.options.get("greeting", "220 mail.test ESMTP"))
        while True:
            verb, _, argument = self.read_text().partition(" ")
            verb = verb.upper()
            if self.mock.options.get("strict") and len(verb + argument) > 997:
                self.say("500 5.5.2 Line too long")
                continue
            if verb in ("RSET", "NOOP"):
                self.say("250 ok")
                continue
            self.record["commands"].append("AUTH " + argument.split(" ")[0].upper() if verb == "AUTH" else verb[:12])
            if verb == "QUIT":
                return self.say("221 bye")
            getattr(self, "do_" + verb.lower(), self.do_unknown)(argument)

    def do_unknown(self, _):
        self.say("502 what?")

    def do_ehlo(self, argument):
        self.record["ehlo"] = argument
        if refused := self.mock.failure("EHLO"):
            return self.say(refused)
        options, is_encrypted = self.mock.options, self.record["tls"] != "none"
        lines = ["mail.test"] + list(options.get("extensions", []))
        if options.get("starttls") and not is_encrypted:
            lines.append("STARTTLS")
        if options.get("auth") and (is_encrypted or not options.get("auth_after_tls")):
            lines.append("AUTH " + " ".join(options["auth"]))
        for line in lines[:-1]:
            self.say("250-" + line)
        self.say("250 " + lines[-1])

    do_helo = do_ehlo

    def do_starttls(self, _):
        if refused := self.mock.failure("STARTTLS"):
            return self.say(refused)
        self.say("220 go ahead")
        self.record["tls"] = "handshake failed"
        self.use(self.mock.tls.wrap_socket(self.sock, server_side=True))
        self.record["tls"] = "starttls"

    def do_mail(self, argument):
        self.record["from"] = address(argument)
        self.say(self.mock.failure("MAIL") or "250 ok")

    def do_rcpt(self, argument):
        self.record["rcpt"].append(address(argument))
        self.say(self.mock.recipient_failure(address(argument)) or "250 ok")

    def do_data(self, _):
        if refused := self.mock.failure("DATA"):
            return self.say(refused)
        self.say("354 go on")
        lines = []
        while (line := self.read()) not in (b".\r\n", b".\n"):
            lines.append(line[1:] if line.startswith(b".") else line)
        if self.mock.options.get("strict") and any(len(line) > 1000 for line in lines):
            return self.say("550 maximum allowed line length is 998 octets")
        self.record["data"] = b"".join(lines)
        self.say(self.mock.failure("EOM") or "250 queued")

    def do_auth(self, argument):
        mechanism, _, initial = argument.partition(" ")
        mechanism = mechanism.upper()

        def ask(text):
            self.say("334 " + base64.b64encode(text).decode())
            return decoded(self.read_text())

        if mechanism == "PLAIN":
            identity, user, password = ((decoded(initial) if initial else ask(b"")).split("\0") + ["", "", ""])[:3]
            login = {"identity": identity, "user": user, "password": password}
        elif mechanism == "XOAUTH2":
            response = decoded(initial) if initial else ask(b"")
            if self.mock.options.get("echo"):
                return self.say("500 5.5.1 Command unrecognized: " + base64.b64encode(response.encode()).decode())
            user, token = response.split("\x01")[:2]
            login = {"user": user.removeprefix("user="), "password": token.removeprefix("auth=Bearer ")}
        elif mechanism == "LOGIN":
            login = {"user": decoded(initial) if initial else ask(b"Username:"), "password": ask(b"Password:")}
        elif mechanism == "CRAM-MD5":
            challenge = b"<1896.697170952@mail.test>"
            user, _, digest = ask(challenge).rpartition(" ")
            secret = str((self.mock.users or {}).get(user, "")).encode()
            login = {"user": user, "digest_valid": hmac.compare_digest(hmac.new(secret, challenge, hashlib.md5).hexdigest(), digest)}
        else:
            return self.say("504 mechanism")
        self.record["auth"] = {"mechanism": mechanism, **login}
        users = self.mock.users
        is_good = login.get("digest_valid", users is None or users.get(login["user"]) == login.get("password"))
        self.say(self.mock.failure("AUTH") or ("235 ok" if is_good else "535 bad credentials"))


def address(argument):
    return argument.split(":", 1)[1].split(">")[0].strip().lstrip("<")


def decoded(text):
    return base64.b64decode(text + "=" * (-len(text) % 4)).decode("utf-8", "replace") if text and text != "=" else ""
