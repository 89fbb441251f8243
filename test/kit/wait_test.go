package kit

import (
	"fmt"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
)

// A recorder is a test that records how it fails.
type recorder struct {
	testing.TB
	message string
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// Many tests would pass silently if WaitFor could not fail.
func TestWaitForFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorder{TB: t}
		var test sync.WaitGroup
		test.Go(func() { WaitFor(r, "never", func() bool { return false }) })
		test.Wait()
		assert.Equal(t, "not within 2m0s: never", r.message)
	})
}
