package raftpatch

import (
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A follower that restores a snapshot reads nothing, so the leader's buffers fill up.
//
//fault:write-to-a-working-member-times-out
func TestWriteWaitsForAWorkingMember(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newStreamLayer(Options{Timeout: time.Second})
		defer l.cancel()
		near, _ := net.Pipe()
		s := &raftStream{Conn: near, peer: "b", layer: l}
		l.Streams.add(s)
		written := make(chan error, 1)
		go func() {
			_, err := s.Write([]byte("entries"))
			written <- err
		}()
		for range 10 {
			time.Sleep(l.Timeout / 2)
			l.recordWorking("b")
		}
		require.Empty(t, written, "the write has timed out")
		require.ErrorIs(t, <-written, os.ErrDeadlineExceeded, "once the member is silent")
	})
}
