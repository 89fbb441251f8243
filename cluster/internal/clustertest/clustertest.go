// Package clustertest provides test helpers for package cluster and its subpackages.
package clustertest

import (
	"os"
	"strings"
	"testing"
	"time"
)

// Timeout limits every wait in a test. It is normally much longer than needed.
const Timeout = 60 * time.Second

// Until polls until condition is true. On timeout it fails the test with the message that otherwise
// returns.
func Until(t testing.TB, condition func() bool, otherwise func() string) {
	t.Helper()
	for deadline := time.Now().Add(Timeout); !condition(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal(otherwise())
		}
	}
}

// Eventually is Until with a description of the condition.
func Eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	Until(t, holds, func() string { return "timed out waiting for " + what })
}

// WantError fails the test unless err contains want.
func WantError(t testing.TB, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got error %v, want one with %q", err, want)
	}
}

// CopyDir copies a directory, to simulate a cloned disk.
func CopyDir(t testing.TB, from, to string) {
	t.Helper()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
}
