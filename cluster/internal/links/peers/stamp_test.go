package peers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A peer's clock advances after it was read, and a stream without a stamp does not erase it.
func TestPeersClockAdvances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Options{})
		p.noteStamp("b", stamp{Clock: 5})
		time.Sleep(time.Hour)
		p.noteStamp("b", stamp{})
		if now, known := p.Clock("b"); !known || now != 5+api.WallTime(time.Hour) {
			t.Errorf("got %d, %t; want the clock an hour later", now, known)
		}
	})
}
