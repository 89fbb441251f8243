package earlier

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// Package fsm tests the decoder, with snapshots that the earlier builds wrote.

func TestDaysOf(t *testing.T) {
	for expression, want := range map[string]api.Days{
		"": 0, "@every 1h": 0, "0 3 * * *": 0, "0 3 1 * *": 0, "0 3 ? * MON": 0, "30 0 3 1 * ?": 0,
		"0 3 1 * 1": api.DaysEither, "30 0 3 1,15 * MON": api.DaysEither, "0 3 */2 * 1": api.DaysBoth,
	} {
		require.Equal(t, want, daysOf(expression), expression)
	}
}

// The Redis port must not take a string of format 2 for another type.
func TestRedisString(t *testing.T) {
	require.Equal(t, "5f0c", redisString("5f0c"))
	require.Equal(t, "\x00string \"\\x00list\"", redisString("\x00list"))
}
