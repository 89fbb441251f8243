// Package waitfor lets a test wait for a condition. Unlike testify's Eventually, it evaluates the
// condition on the test's goroutine, where that can stop the test, and no caller picks a timeout.
package waitfor

import (
	"testing"
	"time"
)

// Timeout limits Condition. It is far above any expected time, even on an overloaded host.
const Timeout = 2 * time.Minute

// Condition polls until a condition is met, and stops the test after Timeout. The polls slow down
// as the wait grows, because some conditions start a process.
func Condition(t testing.TB, what string, met func() bool) {
	t.Helper()
	for began := time.Now(); !met(); {
		waited := time.Since(began)
		if waited > Timeout {
			t.Fatalf("not within %v: %s", Timeout, what)
		}
		time.Sleep(min(time.Millisecond+waited/8, 20*time.Millisecond))
	}
}
