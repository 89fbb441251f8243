// Package require provides checks that stop a test when they fail. Like t.Fatal, they must be
// called from the test's goroutine.
package require

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/test/kit/assert"
)

// NoError is like assert.NoError, but stops the test.
func NoError(t testing.TB, err error, what ...string) {
	if err == nil {
		return // t.Helper is slow enough to show in benchmarks
	}
	t.Helper()
	assert.NoError(t, err, what...)
	t.FailNow()
}

// ErrorIs is like assert.ErrorIs, but stops the test.
func ErrorIs(t testing.TB, err, target error, what ...string) {
	t.Helper()
	if !assert.ErrorIs(t, err, target, what...) {
		t.FailNow()
	}
}

// Timeout limits Eventually. It is far above any expected time, even on an overloaded host.
const Timeout = 2 * time.Minute

// True stops the test with the message otherwise, unless ok.
func True(t testing.TB, ok bool, otherwise string) {
	t.Helper()
	if !ok {
		t.Fatal(otherwise)
	}
}

// Eventually polls until a condition is met, and stops the test after Timeout. The polls slow down
// as the wait grows, because some conditions start a process.
func Eventually(t testing.TB, what string, met func() bool) {
	t.Helper()
	for began := time.Now(); !met(); {
		waited := time.Since(began)
		if waited > Timeout {
			t.Fatalf("not within %v: %s", Timeout, what)
		}
		time.Sleep(min(time.Millisecond+waited/8, 20*time.Millisecond))
	}
}
