package checker

import (
	"math"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/jepsen/history"
)

func TestEarliestEndSaturates(t *testing.T) {
	s := lifetime{ttl: math.MaxInt64, acked: &history.Op{Call: 18e17}}
	assert.Equal(t, int64(math.MaxInt64), s.earliestEnd())
}
