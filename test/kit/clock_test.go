package kit

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestClockWithoutStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := ClockWithoutStalls()
		time.Sleep(time.Millisecond)
		assert.Equal(t, time.Millisecond, clock())
		time.Sleep(time.Hour)
		assert.Equal(t, time.Millisecond+clockStepMax, clock())
	})
}
