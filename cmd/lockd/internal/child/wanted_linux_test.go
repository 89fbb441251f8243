package child

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// Only the command is asked, once, after it has had time to start. What it leaves behind is ended.
func TestWantedSignal(t *testing.T) {
	simulate(t, time.Hour, "plain, plain", func(t *testing.T, h *host, s *supervisor) {
		wanted, asked := make(chan struct{}), 0
		close(wanted)
		s.wanted, s.onWanted = wanted, unix.SIGUSR1
		s.process.send = func(pid int, sig unix.Signal) error {
			if sig == unix.SIGUSR1 {
				asked++
				require.Equal(t, 1, asked, "the command is asked again")
			}
			return h.send(pid, sig)
		}
		time.AfterFunc(2*time.Second, func() { close(s.process.ended) })
		require.Equal(t, Result{Stopped: true}, s.supervise(), "the command did not end normally")
		h.want(t, time.Since(h.start), "0 TERM@2s, 0 USR1@1s, 1 TERM@2s")
	})
}
