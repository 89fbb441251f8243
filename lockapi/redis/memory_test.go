package redis

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Redis reports its uptime as a difference of whole seconds, which can be almost a second too high.
func TestStartDelayIsNeverShort(t *testing.T) {
	const epoch = 1_800_000_000 * time.Second
	for start := epoch; start < epoch+time.Second; start += 111 * time.Millisecond {
		for now := start; now < start+2*startDelay; now += 333 * time.Millisecond {
			info := fmt.Sprintf("uptime_in_seconds:%d\r\n", now/time.Second-start/time.Second)
			assert.GreaterOrEqual(t, parseMemory(info, now).ready, start+startDelay)
			ready := parseMemory(fmt.Sprintf("%sserver_time_usec:%d\r\n", info, now.Microseconds()), now).ready
			assert.GreaterOrEqual(t, ready, start+startDelay)
			assert.LessOrEqual(t, ready, start+startDelay+time.Second)
		}
	}
}

// readAs gives a server a reading, as a new connection does.
func readAs(t *testing.T, ms *memories, info string) {
	process := redis.NewClient(&redis.Options{})
	defer process.Close()
	process.AddHook(pipelineHook(func(_ context.Context, commands []redis.Cmder) error {
		commands[0].(*redis.StringCmd).SetVal(info)
		return nil
	}))
	require.NoError(t, ms.read(t.Context(), "a", process))
}

func TestReadingsOfOneAddress(t *testing.T) {
	now := time.Hour
	ms := newMemories(func() time.Duration { return now })
	readAs(t, ms, "run_id:new\r\nuptime_in_seconds:0\r\n")
	readAs(t, ms, "run_id:dead\r\nuptime_in_seconds:1000\r\n")
	assert.ErrorAs(t, ms.all["a"].judge(now, time.Second), new(startError), "a dead process's reading came last")

	readAs(t, ms, "run_id:new\r\nuptime_in_seconds:0\r\n")
	now += startDelay
	readAs(t, ms, "run_id:new\r\nuptime_in_seconds:-3600\r\n")
	assert.NoError(t, ms.all["a"].judge(now, time.Second), "its clock has gone back")
}

func TestLoadingServerIsNoMistake(t *testing.T) {
	loading := parseMemory("loading:1\r\naof_enabled:0\r\nuptime_in_seconds:100\r\n", 0)
	err := loading.judge(time.Hour, time.Hour)
	require.Error(t, err)
	assert.False(t, isMistake(err), err)
}
