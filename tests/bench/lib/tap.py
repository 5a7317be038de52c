"""Counts the traffic of the private network by port, to tell what nodes send each other from posts and scrapes."""

import collections
import socket
import struct
import threading
from typing import Self

ETH_P_IP = 0x0800
SOL_PACKET = 263
PACKET_STATISTICS = 6


class Tap:
    """Counts the bytes of all IPv4 packets on the loopback device, with their IP and TCP or UDP headers."""

    def __enter__(self) -> Self:
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8 << 20)
        self.socket.bind(("lo", ETH_P_IP))
        self.socket.settimeout(0.5)

        self.by_ports: collections.Counter[tuple[int, int]] = collections.Counter()
        self.closing = threading.Event()
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.closing.set()
        self.reader.join()
        self.socket.close()

    def read(self) -> None:
        while not self.closing.is_set():
            try:
                packet = self.socket.recv(1 << 17)
            except TimeoutError:
                continue
            if packet[9] in (socket.IPPROTO_TCP, socket.IPPROTO_UDP):
                self.by_ports[struct.unpack_from(">HH", packet, (packet[0] & 15) * 4)] += len(packet)

    def bytes_at(self, ports: set[int]) -> int:
        """The bytes so far that came from or went to one of `ports`."""
        _, dropped = struct.unpack("II", self.socket.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8))
        assert not dropped, f"{dropped} packets were not counted"
        return sum(size for ends, size in self.by_ports.copy().items() if ports.intersection(ends))
