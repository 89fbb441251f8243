// Package assert provides checks that fail a test and let it continue, so they are safe in any
// goroutine. Package require has the checks that stop it.
//
// The optional last arguments describe what was attempted, and prefix the failure message.
package assert

import (
	"errors"
	"strings"
	"testing"
)

// NoError fails the test if err is not nil. It reports whether the check passed.
func NoError(t testing.TB, err error, what ...string) bool {
	if err != nil {
		t.Helper()
		t.Error(strings.Join(append(what, err.Error()), ": "))
	}
	return err == nil
}

// ErrorIs fails the test unless err matches target. It reports whether the check passed.
func ErrorIs(t testing.TB, err, target error, what ...string) bool {
	if errors.Is(err, target) {
		return true
	}
	t.Helper()
	t.Errorf("%s %v, want %v", strings.Join(append(what, "got error"), ": "), err, target)
	return false
}
