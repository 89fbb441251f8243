package raftpatch

import (
	"io"
	"net"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
)

// A peer that closes every new stream has a problem. One that has closed an old one has restarted.
func TestOnlyAStreamThatHasWorkedEndsQuietly(t *testing.T) {
	for response, want := range map[string]error{"": nil, "a response": hashilog.ErrStreamEnded} {
		synctest.Test(t, func(t *testing.T) {
			own, peer := net.Pipe()
			go func() {
				_, _ = io.WriteString(peer, response)
				_ = peer.Close()
			}()
			s := &raftStream{Conn: own, layer: newTransports(t, "a")[0].layer}
			_, err := io.ReadAll(s) // nil after a plain io.EOF
			assert.ErrorIs(t, err, want)
		})
	}
}
