"""Frames, and the HTTP handshake."""

import itertools
import random
import re
import unittest
from unittest import mock

from world import lockd, sized

from lockd._config_file import Settings
from lockd._protocol import websocket
from lockd._protocol.addresses import Address
from lockd._protocol.connection import Connection, Role
from lockd._protocol.credentials import Credentials
from lockd._protocol.dialer import NetworkDialer
from lockd._protocol.websocket import CLOSE, CONTINUATION, PING, PONG, TEXT, Decoder, Encoder

SIZES = [0, 1, 2, 3, 125, 126, 127, 65535, 65536, 70001]


def frame(opcode, payload=b"", final=True):
    size = len(payload)
    if size < 126:
        length = bytes([size])
    elif size < 65536:
        length = b"\x7e" + size.to_bytes(2, "big")
    else:
        length = b"\x7f" + size.to_bytes(8, "big")
    return bytes([0x80 * final | opcode]) + length + payload


def unmask(data):
    """Returns a client's frame as a server would have sent it."""
    assert data[1] & 0x80, "the frame must be masked"
    start = {126: 4, 127: 10}.get(data[1] & 0x7F, 2)
    key = itertools.cycle(data[start : start + 4])
    payload = bytes(a ^ b for a, b in zip(data[start + 4 :], key))
    return bytes([data[0], data[1] & 0x7F]) + data[2:start] + payload


def split(generator, data):
    cuts = sorted(generator.randint(0, len(data)) for _ in range(generator.choice([0, 1, 3, 50])))
    return [data[start:end] for start, end in zip([0, *cuts], [*cuts, len(data)])]


def decode(pieces):
    decoder = Decoder()
    try:
        messages = [message for piece in pieces for message in decoder.feed(piece)]
    except ValueError:
        return "invalid"
    return messages, decoder.ping, decoder.is_closed


def connection():
    return Connection(mock.Mock(), Address("lockd.test:1", "127.0.0.1", 0, ()))


class FrameTest(unittest.TestCase):
    def test_frames_are_masked_with_fresh_keys(self):
        encoder = Encoder()
        for payload in map(random.Random(1).randbytes, SIZES):
            self.assertEqual(unmask(encoder.frame(TEXT, payload)), frame(TEXT, payload))
        frames = {encoder.frame(TEXT, b"same") for _ in range(3000)}  # several pools
        self.assertGreater(len(frames), 2990)
        self.assertEqual(set(map(unmask, frames)), {frame(TEXT, b"same")})

    @sized(300, 30)
    def test_fragments_and_control_frames_in_random_pieces(self, seeds):
        for seed in range(seeds):
            generator = random.Random(seed)
            messages = [generator.randbytes(generator.choice(SIZES)) for _ in range(4)]
            data = b""
            for message in messages:
                parts = split(generator, message)
                for i, part in enumerate(parts):
                    data += frame(CONTINUATION if i else TEXT, part, final=i == len(parts) - 1)
                    data += generator.choice([b"", frame(PING, b"early"), frame(PONG)])
            data += frame(PING, b"last") + frame(CLOSE, b"\x03\xe9") + frame(TEXT, b"ignored")
            self.assertEqual(decode(split(generator, data)), (messages, b"last", True), seed)
            head = data[:400]
            self.assertEqual(decode(bytes([byte]) for byte in head), decode([head]), seed)

    @sized(5000, 500)
    def test_random_bytes_mean_the_same_in_any_pieces(self, seeds):
        likely = b"\x00\x00\x00\x01\x02\x7e\x7f\x80\x81\x81\x88\x89\x8a"
        outcomes = set()
        for seed in range(seeds):
            generator = random.Random(seed)
            alphabet = likely if seed % 4 else range(256)
            data = bytes(generator.choices(alphabet, k=generator.randrange(24)))
            whole = decode([data])
            self.assertEqual(decode(split(generator, data)), whole, seed)
            outcomes.add(whole if whole == "invalid" else bool(whole[0]))
        self.assertEqual(outcomes, {"invalid", True, False})

    def test_violations(self):
        half = bytes(websocket.MESSAGE_SIZE_MAX // 2 + 1)
        for name, data in {
            "binary": frame(2),
            "compressed": b"\xc1\x00",
            "masked": b"\x81\x80",
            "continuation of nothing": frame(CONTINUATION),
            "message in a message": frame(TEXT, final=False) + frame(TEXT),
            "fragmented ping": frame(PING, final=False),
            "long ping": frame(PING, bytes(126)),
            "announced size": b"\x81\x7f" + (websocket.MESSAGE_SIZE_MAX + 1).to_bytes(8, "big"),
            "total size": frame(TEXT, half, False) + frame(CONTINUATION, half, False),
        }.items():
            self.assertEqual(decode([data]), "invalid", name)

    def test_lines_before_a_close_frame_arrive_and_a_ping_is_answered(self):
        link = connection()
        data = frame(TEXT, b'{"id":1}\n{"id":2}\n') + frame(PING, b"p") + frame(TEXT, b'{"id":3}')
        link.socket.recv.return_value = data + frame(TEXT) + frame(CLOSE)
        self.assertEqual(link.receive(), [{"id": 1}, {"id": 2}, {"id": 3}])
        self.assertEqual(unmask(link.unsent), frame(PONG, b"p"))
        self.assertTrue(link.decoder.is_closed)


class HandshakeTest(unittest.TestCase):
    def upgrade(self, response):
        """Delivers the response byte by byte. The server then stays silent."""
        link = connection()
        steps = NetworkDialer(Settings()).upgrade(link, Credentials())
        next(steps)
        self.assertIn(b"\r\nHost: lockd.test:1\r\n", link.unsent)
        accept = websocket.accept_for(re.findall(r"Key: (\S+)", link.unsent.decode())[0])
        for byte in (
            ("HTTP/1.1 " + response).replace("ACCEPT", accept).replace("|", "\r\n").encode()
        ):
            link.socket.recv.return_value = bytes([byte])
            if next(steps, "done"):
                return link
        self.fail("the client waits for more")

    def test_accept_of_the_specification(self):
        accept = websocket.accept_for("dGhlIHNhbXBsZSBub25jZQ==")
        self.assertEqual(accept, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=")

    def test_role_and_cluster(self):
        for name, role in ("draining", Role.DRAINING), ("unknown", Role.FOLLOWER):
            link = self.upgrade(
                f"101|sec-websocket-accept: ACCEPT|LOCKD-ROLE: {name}|Lockd-Cluster: c||"
            )
            self.assertEqual((link.role, link.cluster), (role, "c"))

    def test_refusals(self):
        chunk = '20|{"code":"forbidden","error":"no"}|'
        for response, error, text in [
            ("101|Sec-WebSocket-Accept: wrong||", lockd.Unavailable, "WebSocket"),
            ("502|Content-Type: text/html|Content-Length: 99||", lockd.Unavailable, "502"),
            ("401||", lockd.Unsupported, "must pass WebSockets"),
            ("403|Content-Type: text/html||", lockd.Unsupported, "must pass WebSockets"),
            ("404||", lockd.Unsupported, "not a lockd node"),
            ("400||", lockd.Unsupported, "TLS.*LOCKD_CA.*must pass WebSockets"),
            ("426||", lockd.Unsupported, "must pass WebSockets"),
            ("403|Content-Type: application/json||" + chunk, lockd.Forbidden, "no"),
        ]:
            self.assertRaisesRegex(error, text, self.upgrade, response)
