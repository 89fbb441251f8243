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
	"github.com/lockd-io/lockd/transport/resp/internal/script"
	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
	"github.com/lockd-io/lockd/transport/resp/internal/script/scripttest"
)

// longTime is below every limit for a single script.
const longTime = 40 * time.Millisecond

// scriptsTaking returns options for workers in which each script takes a fixed time, and a counter
// of runs. A script with arguments returns its first key's value.
func scriptsTaking(took time.Duration) (options, *atomic.Int64) {
	run := new(atomic.Int64)
	return options{StartWorker: func() (*script.Process, error) {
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

// An identity with long scripts that stay within the limits blocks a key only briefly, however many
// connections it uses.
func TestLongScriptsLeaveQueues(t *testing.T) {
	o, run := scriptsTaking(longTime)
	inBubble(t, o, func(t *testing.T, connect func() *testClient) {
		for range 20 {
			c := connect()
			go func() { _, _ = io.Copy(io.Discard, c.from) }()
			c.send(strings.Repeat(longScript, groupMax))
		}
		connect().want("SET k v NX", "+OK")
		if n := run.Load(); n > 60 {
			t.Errorf("a client has waited for %d scripts of another one", n)
		}
	})
}

// Long scripts do not delay the commit of a command that arrived before them.
func TestLongScriptsEndRound(t *testing.T) {
	o, run := scriptsTaking(longTime)
	b := new(gated)
	inBubbleOver(t, func() backend.Backend {
		b.Backend, b.gate = mem.New(), make(chan struct{})
		return b
	}, o, func(t *testing.T, connect func() *testClient) {
		first, second, long := connect(), connect(), connect()
		_, _ = first.Write([]byte("INCR k\r\n"))
		synctest.Wait()
		_, _ = second.Write([]byte("INCR k\r\n"))
		synctest.Wait()
		go func() { _, _ = io.Copy(io.Discard, long.from) }()
		_, _ = long.Write([]byte(strings.Repeat(longScript, groupMax)))
		synctest.Wait()
		close(b.gate)
		if one, two := first.readReply(), second.readReply(); one != ":1" || two != ":2" {
			t.Errorf("got %v, %v; want :1 and :2", one, two)
		}
		if n := run.Load(); n > 2 {
			t.Errorf("a command has waited for %d scripts behind it", n)
		}
	})
}

// Scripts on different keys run ahead together. They still hold up their pipeline's other keys for
// at most half a second.
func TestLongScriptsAheadEndRound(t *testing.T) {
	o, run := scriptsTaking(longTime)
	inBubble(t, o, func(t *testing.T, connect func() *testClient) {
		pipeline := strings.Repeat("INCR k\r\n", 63) // enough for the largest lookahead
		for i := range 64 {
			pipeline += fmt.Sprintf("EVAL \"return nil\" 1 k%d\r\n", i)
		}
		c := connect()
		go func() { _, _ = c.Write([]byte(pipeline)) }()
		for range 63 {
			c.readReply()
		}
		if n := run.Load(); time.Duration(n)*longTime > 500*time.Millisecond {
			t.Errorf("a command has waited for %d scripts behind it", n)
		}
	})
}

// A transaction blocks a key no longer than a single script can, however short its scripts are.
func TestLongTransactionsLeaveQueues(t *testing.T) {
	o, _ := scriptsTaking(1500 * time.Microsecond)
	inBubble(t, o, func(t *testing.T, connect func() *testClient) {
		for range 20 {
			c := connect()
			go func() { _, _ = io.Copy(io.Discard, c.from) }()
			c.send(strings.Repeat("MULTI\r\n"+strings.Repeat(longScript, 200)+"EXEC\r\n", 5))
		}
		connect().want("SET k v NX", "+OK")
	})
}

// Scripts without keys block no key queue, so however long they take, their identity's other
// scripts can still queue.
func TestKeylessScriptsCostNoQueueBudget(t *testing.T) {
	o, _ := scriptsTaking(longTime)
	inBubble(t, o, func(t *testing.T, connect func() *testClient) {
		monitor, c := connect(), connect()
		for range 100 {
			monitor.ask(`EVAL "return nil" 0`)
		}
		c.send(strings.Repeat(longScript, 5))
		for range 5 {
			c.wantReplies("null")
		}
	})
}

// A script that must leave its key queue, because its identity's scripts take too long, still runs
// if its connection has pipelined more for the same key. All take effect in order.
func TestPipelinedLongScripts(t *testing.T) {
	o, _ := scriptsTaking(longTime)
	inBubble(t, o, func(t *testing.T, connect func() *testClient) {
		c := connect()
		for range 24 { // each runs twice, which nearly exhausts the budget
			c.ask(strings.TrimSpace(longScript))
		}
		const pairs = 16
		go func() {
			_, _ = c.Write([]byte(strings.Repeat("INCR k\r\nEVAL \"return redis.call('get', KEYS[1])\" 1 k value\r\n", pairs)))
		}()
		for i := range pairs {
			if number, reply := c.readReply(), c.readReply(); number != fmt.Sprint(":", i+1) ||
				reply != fmt.Sprintf("%q", fmt.Sprint(i+1)) {
				t.Fatalf("pair %d: %s, %s", i, number, reply)
			}
		}
	})
}
