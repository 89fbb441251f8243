package wait

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestGathererYieldsWhileThatGains(t *testing.T) {
	var g Gatherer
	yields := func(batches, gain int) int {
		size, calls := 0, 0
		for range batches {
			g.Gather(func() int {
				size, calls = size+gain, calls+1
				return size
			})
		}
		return calls / 2
	}
	assert.Equal(t, 100, yields(100, 1))
	assert.Equal(t, fruitlessMax, yields(fruitlessMax, 0))
	assert.Equal(t, 10, yields(10*fruitlessMax, 0))
	assert.Equal(t, 100, yields(fruitlessMax-1+100, 1), "it must notice that others have arrived")
}
