package peers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A peer's clock advances after it was read, until the reading expires. A stream without a stamp
// neither erases nor renews it.
//
//fault:clock-reading-never-expires
func TestReadingAdvancesAndExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Options{})
		p.NoteClock("b", 5)
		time.Sleep(readingLasts)
		p.NoteClock("b", 0)
		if now, known := p.Clock("b"); !known || now != 5+api.WallTime(readingLasts) {
			t.Errorf("got %d, %t; want the clock %v later", now, known, readingLasts)
		}
		time.Sleep(time.Second)
		if now, known := p.Clock("b"); known {
			t.Errorf("got %d; want no clock", now)
		}
	})
}
