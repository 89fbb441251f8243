package require

import (
	"fmt"
	"io"
	"runtime"
	"testing"
	"testing/synctest"
)

// A recorder is a test that records how it fails.
type recorder struct {
	testing.TB
	message string
}

func (r *recorder) Error(args ...any)                 { r.message = fmt.Sprint(args...) }
func (r *recorder) Errorf(format string, args ...any) { r.message = fmt.Sprintf(format, args...) }
func (r *recorder) Fatalf(format string, args ...any) { r.Errorf(format, args...); r.FailNow() }
func (r *recorder) FailNow()                          { runtime.Goexit() }

// Most tests rely on these checks, and would pass silently if they could not fail.
func TestChecksFail(t *testing.T) {
	for want, check := range map[string]func(testing.TB){
		"read: EOF":                 func(t testing.TB) { NoError(t, io.EOF, "read") },
		"got error <nil>, want EOF": func(t testing.TB) { ErrorIs(t, nil, io.EOF) },
		"not within 2m0s: never":    func(t testing.TB) { Eventually(t, "never", func() bool { return false }) },
	} {
		synctest.Test(t, func(t *testing.T) {
			r, done := &recorder{TB: t}, make(chan struct{})
			go func() {
				defer close(done)
				check(r)
				r.message = "the test continued"
			}()
			<-done
			if r.message != want {
				t.Errorf("got %q, want %q", r.message, want)
			}
		})
	}
}
