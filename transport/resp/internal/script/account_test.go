package script

import (
	"sync/atomic"
	"testing"
	"time"
)

// When two scripts extend a deadline concurrently, the later one wins.
func TestExtendConcurrently(t *testing.T) {
	var until atomic.Int64
	now, done := time.Unix(0, 0), make(chan struct{})
	var enough atomic.Bool
	go func() {
		defer close(done)
		for !enough.Load() {
			extend(&until, now, time.Duration(until.Load()+1))
		}
	}()
	for end := int64(1e6); end < 2e12 && !t.Failed(); end += 1e6 {
		extend(&until, now, time.Duration(end))
		if until.Load() < end {
			t.Errorf("the end is %d, and not %d or later", until.Load(), end)
		}
	}
	enough.Store(true)
	<-done
}
