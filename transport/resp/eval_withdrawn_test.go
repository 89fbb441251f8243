package resp

import (
	"bufio"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/script"
	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
	"github.com/lockd-io/lockd/transport/resp/internal/script/scripttest"
)

// Scripts that wait for their turn do not run once their clients have left.
//
//fault:withdrawn-script-runs
func TestScriptsOfClosedConnectionsAreDropped(t *testing.T) {
	const takes = 90 * time.Millisecond
	var ran atomic.Int64
	solo := func(in io.Reader, out io.Writer) {
		_, _ = out.Write(frame.Append(nil, 0, new(frame.Ready)))
		for from := bufio.NewReader(in); ; {
			id, m, err := frame.Read(from)
			if err != nil {
				return
			}
			result := &frame.Result{Outcome: frame.NeedsInteractive}
			if m.(*frame.Script).Interactive {
				ran.Add(1)
				time.Sleep(takes)
				result.Outcome = frame.Ran
			}
			_, _ = out.Write(frame.Append(nil, id, result))
		}
	}
	o := options{StartWorker: func() (*script.Process, error) { return scripttest.Serve(solo), nil }}
	inBubble(t, o, func(t *testing.T, connect func() *testClient) {
		for range 50 {
			c := connect()
			c.send("EVAL return 0\r\n")
			_ = c.Close()
		}
		time.Sleep(time.Minute)
		if got, most := ran.Load(), int64(promptTime/takes)+1; got == 0 || got > most {
			t.Errorf("%d scripts have run; want only the %d that did not wait for long", got, most)
		}
	})
}
