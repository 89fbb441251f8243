package gossip

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
)

// The filter checks all input before memberlist sees it, because memberlist is not hardened against
// malicious input: it decompresses without a limit (a 64 KiB packet can expand to gigabytes), reads
// up to 20 MiB from a stream before checking anything, and recurses into nested compound messages.
// lockd neither compresses nor nests messages, so the filter rejects both, and imposes its own
// limit on streams. It needs the key because it must decrypt messages to check them.

// gossipLabel prefixes every packet and stream, and is authenticated with it. It excludes other
// programs that use memberlist on the same network.
const gossipLabel = "lockd"

const (
	// gossipStreamMax limits the size of one stream exchange. It is several times the size of the
	// full member list with metadata.
	gossipStreamMax = 1 << 20
	// gossipCipher is memberlist's encryption version 1: version u8, nonce, AES-GCM.
	gossipCipher = 1
	nonceSize    = 12
)

// The memberlist message types that the filter recognizes.
const (
	gossipCompound   = 7
	gossipCompressed = 9
	gossipEncrypted  = 10
	gossipChecksum   = 12
	gossipLabeled    = 244
)

var (
	errGossip = errors.New("refused")
	// errNoLabel means that the peer speaks another protocol, for example because it mistook the
	// gossip port for a node's port.
	errNoLabel = fmt.Errorf("%w: without this program's label", errGossip)
)

// gossipKey derives the gossip key from the cluster key. It returns nil if the cluster key is
// empty.
func gossipKey(clusterKey []byte) []byte {
	if len(clusterKey) == 0 {
		return nil
	}
	key, err := hkdf.Key(sha256.New, clusterKey, nil, "lockd gossip 1", 32)
	if err != nil {
		panic("cluster: " + err.Error()) // impossible with this key length
	}
	return key
}

// A filter decides what reaches memberlist. Without a key it accepts uncompressed plaintext, which
// is for loopback only.
type filter struct {
	aead   cipher.AEAD // nil without a key
	prefix []byte      // the label with its header
}

func newFilter(key []byte) (*filter, error) {
	f := &filter{prefix: append([]byte{gossipLabeled, byte(len(gossipLabel))}, gossipLabel...)}
	if key == nil {
		return f, nil
	}
	block, err := aes.NewCipher(key)
	if err == nil {
		f.aead, err = cipher.NewGCM(block)
	}
	return f, err
}

// open decrypts sealed without modifying it. extra is the additional authenticated data.
func (f *filter) open(sealed, extra []byte) ([]byte, error) {
	if len(sealed) < 1+nonceSize || sealed[0] != gossipCipher {
		return nil, fmt.Errorf("%w: not encrypted as it should be", errGossip)
	}
	plain, err := f.aead.Open(nil, sealed[1:1+nonceSize], sealed[1+nonceSize:], extra)
	if err != nil {
		return nil, fmt.Errorf("%w: encrypted with another key", errGossip)
	}
	return plain, nil
}

// packet returns an error if a packet must be rejected.
func (f *filter) packet(b []byte) (err error) {
	rest, labeled := bytes.CutPrefix(b, f.prefix)
	if !labeled {
		return errNoLabel
	}
	if f.aead != nil {
		if rest, err = f.open(rest, []byte(gossipLabel)); err != nil {
			return err
		}
	}
	if len(rest) >= 5 && rest[0] == gossipChecksum {
		rest = rest[5:]
	}
	if len(rest) == 0 || rest[0] != gossipCompound {
		return message(rest)
	}
	return compound(rest[1:])
}

// compound checks a compound message: its length fields, and each message in it.
func compound(b []byte) error {
	if len(b) == 0 || len(b) < 1+2*int(b[0]) {
		return fmt.Errorf("%w: an invalid compound message", errGossip)
	}
	lengths, rest := b[1:1+2*int(b[0])], b[1+2*int(b[0]):]
	for ; len(lengths) > 0; lengths = lengths[2:] {
		size := int(binary.BigEndian.Uint16(lengths))
		if size > len(rest) {
			return fmt.Errorf("%w: an invalid compound message", errGossip)
		}
		if err := message(rest[:size]); err != nil {
			return err
		}
		rest = rest[size:]
	}
	return nil
}

func message(b []byte) error {
	switch {
	case len(b) == 0:
		return fmt.Errorf("%w: an empty message", errGossip)
	case b[0] == gossipCompressed:
		return fmt.Errorf("%w: compressed", errGossip)
	case b[0] == gossipCompound:
		return fmt.Errorf("%w: a nested compound message", errGossip)
	}
	return nil
}

// stream reads the single message that the peer sends on a stream, and returns a reader of the same
// bytes for memberlist. labeled indicates that the label comes first.
func (f *filter) stream(c net.Conn, labeled bool) (io.Reader, error) {
	var prefix []byte
	if labeled {
		prefix = make([]byte, len(f.prefix))
		if _, err := io.ReadFull(c, prefix); err != nil {
			return nil, err
		}
		if !bytes.Equal(prefix, f.prefix) {
			return nil, errNoLabel
		}
	}
	if f.aead == nil {
		var kind [1]byte
		if _, err := io.ReadFull(c, kind[:]); err != nil {
			return nil, err
		}
		if err := message(kind[:]); err != nil {
			return nil, err
		}
		return io.MultiReader(bytes.NewReader(append(prefix, kind[0])), io.LimitReader(c, gossipStreamMax)), nil
	}
	var header [5]byte
	if _, err := io.ReadFull(c, header[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(header[1:])
	if header[0] != gossipEncrypted || size > gossipStreamMax {
		return nil, fmt.Errorf("%w: not encrypted, or longer than %d bytes", errGossip, gossipStreamMax)
	}
	// The buffer grows with the bytes received, not with the announced size.
	var body bytes.Buffer
	if _, err := io.CopyN(&body, c, int64(size)); err != nil {
		return nil, err
	}
	plain, err := f.open(body.Bytes(), append(header[:], gossipLabel...))
	if err == nil {
		err = message(plain)
	}
	if err != nil {
		return nil, err
	}
	return io.MultiReader(bytes.NewReader(append(prefix, header[:]...)), &body), nil
}
