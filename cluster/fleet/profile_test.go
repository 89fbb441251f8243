package fleet

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/locktest"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// deployments are the settings that decide what a replica accepts.
func deployments() map[string]func(*Config) {
	noDir := func(c *Config) { c.DataDir, c.LeaveOnClose = "", false }
	alone := func(c *Config) { c.Alone, c.Discover = true, nil }
	return map[string]func(*Config){
		"default":           noDir,
		"DataDir":           withoutLeaveOnClose,
		"LeaveOnClose":      func(*Config) {},
		"Ephemeral":         func(c *Config) { noDir(c); c.Ephemeral = true },
		"BootstrapWait":     func(c *Config) { noDir(c); c.BootstrapWait = 90 * time.Second },
		"TTL":               func(c *Config) { noDir(c); c.Client.TTL = 40 * time.Second },
		"Alone":             func(c *Config) { noDir(c); alone(c); c.BootstrapWait = 90 * time.Second },
		"Alone and DataDir": func(c *Config) { withoutLeaveOnClose(c); alone(c) },
	}
}

// outcomes tries everything that a fleet can refuse, and describes the results.
func outcomes(ctx context.Context, t *testing.T, c *lockapi.Client) map[string]string {
	held := func(name string) *lockapi.Grant {
		grant, err := c.Mutex(name).Acquire(ctx)
		require.NoError(t, err)
		return grant
	}
	all := map[string]error{"store": held("a").Store(ctx, "v"), "store ephemeral": held("b").StoreEphemeral(ctx, "v")}
	_, all["detach"] = held("c").Detach(ctx, time.Minute)
	for _, long := range []time.Duration{10 * time.Second, 30 * time.Second, time.Minute, time.Hour} {
		name := fmt.Sprint("min hold of ", long)
		_, all[name] = c.Mutex(name).WithMinHold(long).Acquire(ctx)
	}
	spec := job.Spec{Schedule: "@yearly", TZ: "UTC", Window: 400 * 24 * time.Hour, Attempts: 1}
	_, all["a slot from before the start"] = c.Job("j", spec).Start(ctx, lockapi.StartOptions{})

	texts := make(map[string]string)
	for what, err := range all {
		texts[what] = fmt.Sprint(err)
	}
	return texts
}

//fault:test-kit-accepts-what-the-fleet-refuses
func TestKitRefusesWhatTheFleetDoes(t *testing.T) {
	for name, config := range deployments() {
		bubble.Run(t, name, func(t *testing.T) {
			f := newStrictFleet(t, config)
			r := f.start(1)[0]
			want := outcomes(f.context(), t, r.Client())
			assert.Equal(t, want, outcomes(f.context(), t, locktest.NewFor(t, r.config).Client()))
			isKept := name == "Ephemeral" || strings.Contains(name, "DataDir")
			assert.Equal(t, isKept, want["detach"] == "<nil>", want["detach"])
		})
	}
}

// A stopper records why the kit would stop a test.
type stopper struct {
	*testing.T
	why string
}

func (s *stopper) Fatalf(format string, args ...any) {
	s.why = fmt.Sprintf(format, args...)
	panic(s)
}

// kitRefusal returns why the kit has no client for a configuration, or "".
func kitRefusal(t *testing.T, c Config) (why string) {
	s := &stopper{T: t}
	defer func() {
		if p := recover(); p != nil && p != s {
			panic(p)
		}
		why = s.why
	}()
	locktest.NewFor(s, c).Client()
	return ""
}

//fault:require-ignores-refusals
func TestRequireKnowsWhatIsRefused(t *testing.T) {
	for name, config := range deployments() {
		isKept := name == "Ephemeral" || strings.Contains(name, "DataDir")
		for required, isMet := range map[capability.Set]bool{
			{Detach: true}: isKept,
			{Values: true}: isKept,
			{Jobs: true, MinHold: true, Backend: "lockd"}: true,
			{Survives: capability.SurvivesMinority}:       !strings.Contains(name, "Alone"),
		} {
			bubble.Run(t, name, func(t *testing.T) {
				f := newStrictFleet(t, config)
				c := f.list()
				c.Client.Require = required
				r, err := Open(f.context(), c)
				if isMet {
					require.NoError(t, err, "%+v", required)
					(&testReplica{Replica: r}).kill()
					assert.Empty(t, kitRefusal(t, c))
					return
				}
				require.ErrorIs(t, err, lockapi.ErrUnsupported, "%+v", required)
				assert.Equal(t, strings.Replace(err.Error(), "fleet:", "locktest:", 1), kitRefusal(t, c))
			})
		}
	}
}
