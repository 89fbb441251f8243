package redis

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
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
	ms := newMemories(func() time.Duration { return now }, false)
	readAs(t, ms, "maxmemory:0\r\nrun_id:new\r\nuptime_in_seconds:0\r\n")
	readAs(t, ms, "maxmemory:0\r\nrun_id:dead\r\nuptime_in_seconds:1000\r\n")
	assert.ErrorAs(t, ms.all["a"].judge(now, lasting.Claim{}), new(startError), "a dead process's reading came last")

	readAs(t, ms, "maxmemory:0\r\nrun_id:new\r\nuptime_in_seconds:0\r\n")
	now += startDelay
	readAs(t, ms, "maxmemory:0\r\nrun_id:new\r\nuptime_in_seconds:-3600\r\n")
	assert.NoError(t, ms.all["a"].judge(now, lasting.Claim{}), "its clock has gone back")
}

func TestLoadingServerIsNoMistake(t *testing.T) {
	loading := parseMemory("loading:1\r\naof_enabled:0\r\nuptime_in_seconds:100\r\n", 0)
	err := loading.judge(time.Hour, lasting.Claim{Kind: lasting.TTL, Lasts: api.Hour})
	require.Error(t, err)
	assert.False(t, isMistake(err), err)
}

// A field that INFO lacks is unknown. It causes a refusal only if the verdict needs it.
//
//fault:redis-trusts-unknown-policy
func TestMissingFields(t *testing.T) {
	const keeps, old, young = "maxmemory_policy:noeviction ", "uptime_in_seconds:99 ", "uptime_in_seconds:0 "
	for _, c := range []struct {
		info    string
		lasts   api.Duration
		durable bool
		want    string // in a refusal, or in a wait if it begins with "wait "
	}{
		{info: old + "aof_enabled:1", want: "INFO lacks maxmemory_policy"},
		{info: old + "aof_enabled:1 maxmemory:1", durable: true, want: "INFO lacks maxmemory_policy"},
		{info: "maxmemory_policy:volatile-lru", durable: true, want: "with volatile-lru"},
		{info: old + "aof_enabled:1 maxmemory:0", lasts: api.Hour},
		{info: keeps + "aof_enabled:1", want: "INFO lacks uptime_in_seconds: .*durable=true"},
		{info: keeps, want: "INFO lacks uptime_in_seconds and aof_enabled"},
		{info: keeps, lasts: api.Hour, durable: true},
		{info: keeps + young + "aof_enabled:0", lasts: api.Hour, durable: true},
		{info: keeps + old, lasts: 10 * api.Second},
		{info: keeps + old, lasts: 10*api.Second + 1, want: "INFO lacks aof_enabled"},
		{info: keeps + young, want: "wait its INFO lacks aof_enabled"},
	} {
		ms := newMemories(func() time.Duration { return time.Hour }, c.durable)
		readAs(t, ms, strings.ReplaceAll(c.info, " ", "\r\n"))
		err := ms.all["a"].judge(time.Hour, lasting.Claim{Kind: lasting.TTL, Lasts: c.lasts})
		if c.want == "" {
			assert.NoError(t, err, "%+v", c)
			continue
		}
		want, waits := strings.CutPrefix(c.want, "wait ")
		assert.Regexp(t, want, err, "%+v", c)
		assert.Equal(t, !waits, isMistake(err), "%+v", c)
	}
}
