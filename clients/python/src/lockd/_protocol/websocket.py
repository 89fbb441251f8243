"""The frames of a WebSocket (RFC 6455), for a client without extensions. It does no I/O."""

from __future__ import annotations

import hashlib
import os
from base64 import b64encode

CONTINUATION = 0x0
TEXT = 0x1
CLOSE = 0x8
PING = 0x9
PONG = 0xA

MESSAGE_SIZE_MAX = 1 << 24

_FINAL = 0x80
_MASKED = 0x80
_LENGTH_16 = 126
_LENGTH_64 = 127
_KEY_POOL_SIZE = 4096
_ACCEPT_SUFFIX = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"


def new_key() -> str:
    """Returns a value for the request's Sec-WebSocket-Key."""
    return b64encode(os.urandom(16)).decode()


def accept_for(key: str) -> str:
    """Returns the value that the response's Sec-WebSocket-Accept must have."""
    digest = hashlib.sha1((key + _ACCEPT_SUFFIX).encode(), usedforsecurity=False).digest()
    return b64encode(digest).decode()


class Encoder:
    """Masks with keys from a pool, because each system call would release the GIL."""

    def __init__(self) -> None:
        self._keys = b""
        self._unused = 0

    def frame(self, opcode: int, payload: bytes | bytearray) -> bytes:
        if not self._unused:
            self._keys = os.urandom(_KEY_POOL_SIZE)
            self._unused = _KEY_POOL_SIZE
        self._unused -= 4
        key = self._keys[self._unused : self._unused + 4]

        size = len(payload)
        if size < _LENGTH_16:
            header = bytes((_FINAL | opcode, _MASKED | size))
        elif size < 1 << 16:
            header = bytes((_FINAL | opcode, _MASKED | _LENGTH_16, size >> 8, size & 0xFF))
        else:
            header = bytes((_FINAL | opcode, _MASKED | _LENGTH_64)) + size.to_bytes(8, "big")
        # One XOR of two large integers is much faster than a loop over the bytes.
        mask = int.from_bytes((key * (size // 4 + 1))[:size], "little")
        masked = int.from_bytes(payload, "little") ^ mask
        return header + key + masked.to_bytes(size, "little")


class Decoder:
    """Reassembles the messages that a server sends."""

    def __init__(self) -> None:
        self.buffer = bytearray()  # the start of a frame
        self.ping: bytearray | None = None  # only the latest needs a pong
        self.is_closed = False  # by a close frame
        self._fragments: bytearray | None = None

    def feed(self, data: bytes) -> list[bytearray]:
        """Returns the text messages that `data` completes. Raises ValueError on a violation."""
        buffer = self.buffer
        buffer += data
        messages = []
        while len(buffer) >= 2 and not self.is_closed:
            first = buffer[0]
            size = buffer[1]
            start = 2
            if size >= _LENGTH_16:
                if size & _MASKED:
                    raise ValueError("the node sent a masked WebSocket frame")
                start = 4 if size == _LENGTH_16 else 10
                size = int.from_bytes(buffer[2:start], "big")  # too low until it is complete
                _check_size(size)
            end = start + size
            if len(buffer) < end:
                break
            payload = buffer[start:end]
            del buffer[:end]
            if first == _FINAL | TEXT and self._fragments is None:
                messages.append(payload)
            elif (message := self._handle(first, payload)) is not None:
                messages.append(message)
        return messages

    def _handle(self, first: int, payload: bytearray) -> bytearray | None:
        """Handles a fragment or a control frame, and returns the message that it completes."""
        is_short = len(payload) < _LENGTH_16
        if first == TEXT and self._fragments is None:
            self._fragments = payload
        elif first & ~_FINAL == CONTINUATION and self._fragments is not None:
            message = self._fragments
            message += payload
            _check_size(len(message))
            if first & _FINAL:
                self._fragments = None
                return message
        elif first == _FINAL | PING and is_short:
            self.ping = payload
        elif first == _FINAL | CLOSE and is_short:
            self.is_closed = True
        elif not (first == _FINAL | PONG and is_short):
            raise ValueError(f"the node sent an unexpected WebSocket frame ({first:#04x})")
        return None


def _check_size(size: int) -> None:
    if size > MESSAGE_SIZE_MAX:
        raise ValueError(f"the node sent a message of more than {MESSAGE_SIZE_MAX} bytes")
