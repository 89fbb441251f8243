package resp

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
	"github.com/lockd-io/lockd/transport/resp/internal/script/scripttest"
)

// If no worker can start, scripts fail with the reason and everything else works.
func TestNoWorker(t *testing.T) {
	c := dial(t, startServer(t, options{StartWorker: func() (*script.Process, error) {
		return nil, errors.New("no more processes")
	}}))
	for _, line := range []string{"EVAL \"return 1\" 0", "SCRIPT LOAD \"return 1\""} {
		if got := c.ask(line); !strings.HasPrefix(got, "-LOCKD scripts cannot run on this node: no more processes") {
			t.Errorf("%s: got %s; want a text that starts with %q",
				line, got, "-LOCKD scripts cannot run on this node: no more processes")
		}
	}
	c.want("SET k v NX", "+OK")
}

// Within a transaction, scripts and commands see each other's changes.
func TestScriptInTransaction(t *testing.T) {
	c := dial(t, startServer(t, options{}))
	c.ask("SET gone v PX 50000")
	c.ask("MULTI")
	for _, line := range []string{
		"SET k 1 PX 30000", "EVAL \"return {redis.call('incr', KEYS[1]), redis.call('pttl', KEYS[1])}\" 1 k", "DEL gone",
		"EVAL \"return {redis.call('exists', KEYS[1]), redis.call('rpush', 'list', 'a', 'b')}\" 1 gone",
		"GET k", "LRANGE list 0 -1", "EVAL \"return ='\" 0",
	} {
		if got := c.ask(line); got != "+QUEUED" {
			t.Fatalf("%s: got %s; want %s", line, got, "+QUEUED")
		}
	}
	got := c.ask("EXEC")
	if !strings.HasPrefix(got, `*[+OK *[:2 :30000] :1 *[:0 :2] "2" *["a" "b"] -ERR Error compiling script`) {
		t.Errorf("got %v; want a text that starts with %q",
			got, `*[+OK *[:2 :30000] :1 *[:0 :2] "2" *["a" "b"] -ERR Error compiling script`)
	}
}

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

// A slowReader counts reads and holds them until it is released.
type slowReader struct {
	backend.Backend
	reads   atomic.Int64
	release chan struct{}
}

func (b *slowReader) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	b.reads.Add(1)
	<-b.release
	return b.Backend.Inspect(ctx, q)
}

// When thousands of connections send commands, only about a thousand run concurrently. Otherwise
// other clients would wait for the CPU behind all of them. A client can still authenticate, which
// might give it its own quota.
func TestConnectionsTakeTurns(t *testing.T) {
	var b *slowReader
	open := func() backend.Backend {
		b = &slowReader{Backend: mem.New(), release: make(chan struct{})}
		return b
	}
	inBubbleWith(t, open, options{}, func(t *testing.T, _ *server, connect func() *testClient) {
		for i := range 1200 {
			greedy := connect()
			go func() {
				for k := range 2 {
					if _, err := fmt.Fprintf(greedy, "GET k%d-%d\r\n", i, k); err != nil {
						return
					}
				}
			}()
		}
		synctest.Wait()
		if n := b.reads.Load(); n < 500 || n > 1024 {
			t.Errorf("%d commands run at a time", n)
		}
		login := connect()
		_ = login.SetDeadline(time.Now().Add(time.Minute))
		login.want("AUTH default x", "+OK")
		close(b.release)
		synctest.Wait()
	})
}

// Scripts that wait for their identity's other scripts do not block its other commands.
func TestSlowScriptsLeaveRoom(t *testing.T) {
	o, _ := scriptsTaking(time.Minute)
	inBubbleWith(t, func() backend.Backend { return mem.New() }, o,
		func(t *testing.T, s *server, connect func() *testClient) {
			slow, other := connect(), connect()
			slow.ask(`EVAL "return 1" 0`)
			for c := range s.conns {
				for range 1<<10 - 2 {
					c.account.Running.Enter()
				}
				break
			}
			if _, err := fmt.Fprint(slow, `EVAL "return 2" 0`, "\r\n", `EVAL "return 3" 0`, "\r\n"); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			began := time.Now()
			if got := other.ask("GET k"); got != "null" || time.Since(began) > 0 {
				t.Errorf("%s after %v", got, time.Since(began))
			}
		})
}
