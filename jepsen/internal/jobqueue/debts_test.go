package jobqueue

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/jepsen/history"
	_ "github.com/lockd-io/lockd/test/kit/isolate"
)

func TestKillExcusesOnlyWhatWasNotDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &debts{record: history.NewRecorder()}
		serve := func(lasts, every time.Duration) {
			for range lasts / every {
				time.Sleep(every)
				d.noteServed(&history.Op{Call: d.record.Now(), Return: d.record.Now()})
			}
		}
		d.add(1)
		serve(2*deliveryTime, gapMax/2)
		assert.True(t, d.areDueUpTo(d.record.Now()))

		d.add(2)
		serve(10*deliveryTime, 2*gapMax) // outages
		assert.False(t, d.areDueUpTo(d.record.Now()))
		d.add(3)
		serve(deliveryTime/2, gapMax/2)
		d.noteKill()
		d.add(4) // the kill has interrupted its call

		var excused []uint64
		for _, o := range d.record.History() {
			excused = append(excused, o.Session)
		}
		assert.Equal(t, []uint64{2, 3, 4}, excused)
	})
}
