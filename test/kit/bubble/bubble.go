// Package bubble runs tests of whole nodes in virtual time, with [testing/synctest].
//
// The clock advances only while every goroutine waits for a timer, a channel or the like. So
// computing and fsyncs take no time, however busy the host, and timeouts cost nothing. Nodes need
// a network from package memnet, and [Clock].
//
// A goroutine that waits for a sync.Mutex or a sync.Once stops the clock. If the holder waits for
// time to pass, the test hangs. In the stacks that go test's timeout prints, look for a goroutine
// of the bubble that is not marked "durable".
package bubble

import (
	"testing"
	"testing/synctest"
	"time"
)

// epoch is when every test begins. Nodes ignore a wall clock that shows synctest's year 2000.
var epoch = time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)

// exitTimeout is how long goroutines may sleep after a test, as Raft's do in a backoff. Any that
// remains fails the test.
const exitTimeout = 5 * time.Minute

// Test runs f in virtual time, in parallel with other tests. f must not call t.Run or t.Parallel.
func Test(t *testing.T, f func(*testing.T)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(epoch))
		t.Cleanup(func() { time.Sleep(exitTimeout) })
		f(t)
	})
}

// Run is Test for a subtest.
func Run(t *testing.T, name string, f func(*testing.T)) {
	t.Run(name, func(t *testing.T) { Test(t, f) })
}

// Clock returns the virtual time since the test began.
func Clock() time.Duration { return time.Since(epoch) }
