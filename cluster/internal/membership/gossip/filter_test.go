package gossip

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

const typeCompressed = 9

var ping = []byte{typePing, 0x80}

func compound(parts ...[]byte) []byte {
	b := []byte{typeCompound, byte(len(parts))}
	for _, p := range parts {
		b = binary.BigEndian.AppendUint16(b, uint16(len(p)))
	}
	return append(b, bytes.Join(parts, nil)...)
}

func TestPacketFilter(t *testing.T) {
	checked := func(b []byte) []byte { return append([]byte{typeChecksum, 1, 2, 3, 4}, b...) }
	for _, valid := range [][]byte{ping, compound(ping, ping), checked(compound(ping))} {
		require.NoError(t, checkPacket(valid))
	}
	compressed := []byte{typeCompressed}
	for name, packet := range map[string][]byte{
		"compressed":                     compressed,
		"compressed, with a checksum":    checked(compressed),
		"compressed, in a compound":      compound(ping, compressed),
		"nested":                         compound(compound(ping)),
		"a compound that ends early":     compound(ping, ping)[:9],
		"a compound without its lengths": {typeCompound, 9, 0},
		"empty":                          nil,
	} {
		require.ErrorIs(t, checkPacket(packet), errRefused, name)
	}
}

func TestExchangeFilter(t *testing.T) {
	read := func(first byte, size int) ([]byte, error) {
		here, there := net.Pipe()
		defer here.Close()
		go func() {
			defer there.Close()
			_, _ = there.Write(append([]byte{first}, make([]byte, size-1)...))
		}()
		return io.ReadAll(&exchange{Conn: here})
	}
	for _, size := range []int{3000, exchangeSizeMax + 1} {
		got, err := read(typePushPull, size)
		require.NoError(t, err)
		require.Len(t, got, min(size, exchangeSizeMax))
	}
	got, err := read(typeCompressed, 1)
	require.ErrorIs(t, err, errRefused)
	require.Empty(t, got)
}

func FuzzGossipPacket(f *testing.F) {
	f.Add(append([]byte{10, 0}, compound(ping, ping)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		if packet, err := readPacket(bytes.NewReader(b)); err == nil {
			require.NotEqualValues(t, typeCompressed, packet[0])
		}
	})
}
