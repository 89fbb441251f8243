package gossip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
)

// memberlist is not hardened against malicious input, so it gets only the types of message that
// lockd's nodes send. That excludes compressed, nested and user-defined messages.

// memberlist's message types.
const (
	typePing         = 0
	typeIndirectPing = 1
	typeAck          = 2
	typeSuspect      = 3
	typeAlive        = 4
	typeDead         = 5
	typePushPull     = 6
	typeCompound     = 7
	typeNack         = 11
	typeChecksum     = 12
)

const (
	// exchangeSizeMax limits what a peer sends in one exchange. It is several times the size of a
	// full node list.
	exchangeSizeMax = 1 << 20
	checksumSize    = 5 // with its type
)

var errRefused = errors.New("gossip refused")

// checkPacket returns an error if a packet must not reach memberlist.
func checkPacket(b []byte) error {
	if len(b) >= checksumSize && b[0] == typeChecksum {
		b = b[checksumSize:]
	}
	if len(b) > 0 && b[0] == typeCompound {
		return checkCompound(b[1:])
	}
	return checkMessage(b)
}

// checkCompound checks a compound message: its length fields, and each message in it.
func checkCompound(b []byte) error {
	if len(b) == 0 || len(b) < 1+2*int(b[0]) {
		return fmt.Errorf("%w: an invalid compound message", errRefused)
	}
	lengths, rest := b[1:1+2*int(b[0])], b[1+2*int(b[0]):]
	for ; len(lengths) > 0; lengths = lengths[2:] {
		size := int(binary.BigEndian.Uint16(lengths))
		if size > len(rest) {
			return fmt.Errorf("%w: an invalid compound message", errRefused)
		}
		if err := checkMessage(rest[:size]); err != nil {
			return err
		}
		rest = rest[size:]
	}
	return nil
}

func checkMessage(b []byte) error {
	if len(b) == 0 {
		return fmt.Errorf("%w: an empty message", errRefused)
	}
	switch b[0] {
	case typePing, typeIndirectPing, typeAck, typeNack, typeSuspect, typeAlive, typeDead:
		return nil
	default:
		return fmt.Errorf("%w: a message of type %d", errRefused, b[0])
	}
}

// An exchange is a stream on which each side sends its node list. Read fails on anything else.
type exchange struct {
	net.Conn
	read int // bytes so far; memberlist is the only reader
}

func (e *exchange) Read(b []byte) (int, error) {
	n, err := io.LimitReader(e.Conn, int64(exchangeSizeMax-e.read)).Read(b)
	if e.read == 0 && n > 0 && b[0] != typePushPull {
		e.read = exchangeSizeMax // nothing after it passes either
		return 0, fmt.Errorf("%w: an exchange of type %d", errRefused, b[0])
	}
	e.read += n
	return n, err
}
