package data_test

import (
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/data/datatest"
)

func TestIntersectionHasFewSources(t *testing.T) {
	intersect := func(sources int) any {
		args := append([]string{"zinterstore", "out", strconv.Itoa(sources)}, slices.Repeat([]string{"z"}, sources)...)
		reply, err := datatest.World{}.Begin().Run(args...)
		if err != nil {
			return err
		}
		return reply
	}
	assert.Equal(t, int64(0), intersect(16))
	assert.Equal(t, data.Error("LOCKD ZINTERSTORE is limited to 16 input keys"), intersect(17))
}

// Counting can read the cluster's status, so a transaction must not do it for free.
func TestCountingReceiversIsWork(t *testing.T) {
	work := func(receivers func(string) int) int {
		tx := datatest.World{}.Begin()
		tx.Receivers = receivers
		_, err := tx.Run("publish", "channel", "message")
		require.NoError(t, err)
		return int(tx.Work)
	}
	assert.Greater(t, work(func(string) int { return 1 }), work(nil))
}
