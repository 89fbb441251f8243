package kit

import (
	"testing"
	"time"
)

// WaitTimeout limits WaitFor. It is far above any expected time, even on an overloaded host.
const WaitTimeout = 2 * time.Minute

// WaitFor polls until a condition is met, and stops the test after WaitTimeout. The polls slow down
// as the wait grows, because some conditions start a process. Unlike testify's Eventually, it
// evaluates the condition on the test's goroutine, where that can stop the test.
func WaitFor(t testing.TB, what string, met func() bool) {
	t.Helper()
	for began := time.Now(); !met(); {
		waited := time.Since(began)
		if waited > WaitTimeout {
			t.Fatalf("not within %v: %s", WaitTimeout, what)
		}
		time.Sleep(min(time.Millisecond+waited/8, 20*time.Millisecond))
	}
}
