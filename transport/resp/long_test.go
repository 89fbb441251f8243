package resp

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/transport/resp/script"
	"github.com/lockd-io/lockd/transport/resp/script/frame"
	"github.com/lockd-io/lockd/transport/resp/script/scripttest"
)

// longTime is less than any limit for a single script.
const longTime = 40 * time.Millisecond

// scriptsTaking returns workers for which each script takes a time, and how many have run. A script with
// arguments returns the value of its first key.
func scriptsTaking(took time.Duration) (Options, *atomic.Int64) {
	run := new(atomic.Int64)
	return Options{StartWorker: func() (*script.Process, error) {
		return scripttest.Serve(func(in io.Reader, out io.Writer) {
			_, err := out.Write(frame.Append(nil, 0, new(frame.Ready)))
			for from := bufio.NewReader(in); err == nil; {
				id, m, broken := frame.Read(from)
				if broken != nil {
					return
				}
				time.Sleep(took)
				run.Add(1)
				result := &frame.Result{Took: took}
				if s, is := m.(*frame.Script); is && len(s.Arguments) > 0 {
					result.Reply = s.Known[0].Value
				}
				_, err = out.Write(frame.Append(nil, id, result))
			}
		}), nil
	}}, run
}

const longScript = `EVAL "return nil" 1 k` + "\r\n"

// An identity whose scripts take long, but less than the limits, keeps others from a key for a short time,
// from however many connections it sends them.
func TestLongScriptsLoseTheirPlaces(t *testing.T) {
	o, run := scriptsTaking(longTime)
	standstill(t, o, func(t *testing.T, connect func() *talker) {
		for range 20 {
			c := connect()
			go func() { _, _ = io.Copy(io.Discard, c.from) }()
			if _, err := c.Write([]byte(strings.Repeat(longScript, queuedMax))); err != nil {
				t.Fatal(err)
			}
		}
		if got := connect().ask("SET k v NX"); got != "+OK" {
			t.Error(got)
		}
		if n := run.Load(); n > 60 {
			t.Errorf("a client has waited for %d scripts of another one", n)
		}
	})
}

// A command is not committed later because of long scripts that have arrived after it.
func TestLongScriptsEndRound(t *testing.T) {
	o, run := scriptsTaking(longTime)
	b := new(gated)
	standstillOver(t, func() backend.Backend {
		b.Backend, b.gate = mem.New(), make(chan struct{})
		return b
	}, o, func(t *testing.T, connect func() *talker) {
		first, second, long := connect(), connect(), connect()
		_, _ = first.Write([]byte("INCR k\r\n"))
		synctest.Wait()
		_, _ = second.Write([]byte("INCR k\r\n"))
		synctest.Wait()
		go func() { _, _ = io.Copy(io.Discard, long.from) }()
		_, _ = long.Write([]byte(strings.Repeat(longScript, queuedMax)))
		synctest.Wait()
		close(b.gate)
		if one, two := first.answer(), second.answer(); one != ":1" || two != ":2" {
			t.Error(one, two)
		}
		if n := run.Load(); n > 2 {
			t.Errorf("a command has waited for %d scripts behind it", n)
		}
	})
}

// A transaction keeps others from a key no longer than a single script does, however short its scripts are.
func TestLongTransactionsLoseTheirPlaces(t *testing.T) {
	o, _ := scriptsTaking(1500 * time.Microsecond)
	standstill(t, o, func(t *testing.T, connect func() *talker) {
		for range 20 {
			c := connect()
			go func() { _, _ = io.Copy(io.Discard, c.from) }()
			if _, err := c.Write([]byte(strings.Repeat("MULTI\r\n"+strings.Repeat(longScript, 200)+"EXEC\r\n", 5))); err != nil {
				t.Fatal(err)
			}
		}
		if got := connect().ask("SET k v NX"); got != "+OK" {
			t.Error(got)
		}
	})
}

// Scripts without keys keep nobody from one. So, however long they take, other scripts of their identity keep
// their places.
func TestScriptsWithoutKeysCostNoPlaces(t *testing.T) {
	o, _ := scriptsTaking(longTime)
	standstill(t, o, func(t *testing.T, connect func() *talker) {
		monitor, c := connect(), connect()
		for range 100 {
			monitor.ask(`EVAL "return nil" 0`)
		}
		if _, err := c.Write([]byte(strings.Repeat(longScript, 5))); err != nil {
			t.Fatal(err)
		}
		for i := range 5 {
			if got := c.answer(); got != "null" {
				t.Errorf("script %d: %s", i, got)
			}
		}
	})
}

// A script that must give up its place, because its identity's scripts take too long, runs nevertheless if its
// connection has already sent others for the same key. All take effect in the order in which they were sent.
func TestPipelinedLongScripts(t *testing.T) {
	o, _ := scriptsTaking(longTime)
	standstill(t, o, func(t *testing.T, connect func() *talker) {
		c := connect()
		for range 24 { // each runs twice: that is nearly as long as they may keep others waiting
			c.ask(strings.TrimSpace(longScript))
		}
		const pairs = queuedMax / 2
		go func() {
			_, _ = c.Write([]byte(strings.Repeat("INCR k\r\nEVAL \"return redis.call('get', KEYS[1])\" 1 k value\r\n", pairs)))
		}()
		for i := range pairs {
			if number, reply := c.answer(), c.answer(); number != fmt.Sprint(":", i+1) || reply != fmt.Sprintf("%q", fmt.Sprint(i+1)) {
				t.Fatalf("pair %d: %s, %s", i, number, reply)
			}
		}
	})
}
