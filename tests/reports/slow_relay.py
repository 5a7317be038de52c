"""A mail server that is slow, and keeps no mail, so that a storm of large ones costs the script little."""

import contextlib
import socketserver
import threading
import time

END_OF_MAIL = b"\r\n.\r\n"


class SlowRelay(socketserver.ThreadingTCPServer):
    """Confirms each mail after `seconds`. `sizes` has the bytes of those that it has confirmed."""

    daemon_threads = True
    request_queue_size = 1024

    def __init__(self, seconds: float) -> None:
        super().__init__(("127.0.0.1", 0), Session)
        self.seconds = seconds
        self.sizes: list[int] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def settings(self) -> dict[str, object]:
        """The `global` section of a configuration that sends here."""
        return {
            "smtp_smarthost": f"127.0.0.1:{self.server_address[1]}",
            "smtp_from": "a@example.org",
            "smtp_require_tls": False,
        }


class Session(socketserver.StreamRequestHandler):
    server: SlowRelay

    def handle(self) -> None:
        with contextlib.suppress(OSError):
            self.wfile.write(b"220 mail.test\r\n")
            for line in self.rfile:
                if line.startswith(b"DATA"):
                    self.take_mail()
                self.wfile.write(b"250 ok\r\n")

    def take_mail(self) -> None:
        self.wfile.write(b"354 go on\r\n")
        tail, size = b"", 0
        while tail != END_OF_MAIL:
            part = self.rfile.read1(1 << 18)
            if not part:
                raise ConnectionResetError
            tail = (tail + part)[-len(END_OF_MAIL) :]
            size += len(part)

        time.sleep(self.server.seconds)
        self.server.sizes.append(size)
