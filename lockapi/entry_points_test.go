package lockapi_test

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// handlesOf returns a handle of each type for a name.
func handlesOf(c *lockapi.Client, name string) []any {
	return []any{c.Mutex(name), c.RWMutex(name), c.Semaphore(name, 2), c.All(lockapi.Exclusive(name))}
}

// methodsOf returns the names of the methods that contain part. The tests find them by reflection,
// so that they include every new one.
func methodsOf(handle any, part string) (names []string) {
	for method := range reflect.TypeOf(handle).Methods() {
		if strings.Contains(method.Name, part) {
			names = append(names, method.Name)
		}
	}
	return names
}

// acquireBy calls any of a handle's acquire methods, and waits for the result.
func acquireBy(ctx context.Context, handle any, method string) (*lockapi.Grant, error) {
	args := []reflect.Value{reflect.ValueOf(ctx)}
	if _, counted := handle.(*lockapi.Semaphore); counted {
		args = append(args, reflect.ValueOf(1))
	}
	results := reflect.ValueOf(handle).MethodByName(method).Call(args)
	if pending, async := results[0].Interface().(*lockapi.Pending); async {
		return pending.Result()
	}
	err, _ := results[1].Interface().(error)
	return results[0].Interface().(*lockapi.Grant), err
}

// optionEffects has an argument for each option, and how it shows in the command.
var optionEffects = map[string]struct {
	argument any
	shows    func(*api.Command) bool
}{
	"WithReentrantOwner": {"me", func(c *api.Command) bool { return c.Owner == "me" }},
	"WithWait":           {time.Hour, func(c *api.Command) bool { return c.Wait <= api.Hour }},
	"WithMaxHold":        {time.Hour, func(c *api.Command) bool { return c.MaxHold == api.Hour }},
	"WithMinHold":        {time.Hour, func(c *api.Command) bool { return c.MinHold == api.Hour }},
	"WithMaxWaiters":     {3, func(c *api.Command) bool { return c.MaxWaiters == 3 || c.Wait == 0 }},
	"WithHoldKey":        {"key", func(c *api.Command) bool { return c.HoldKey != "" }},
	"WithNote":           {"me", func(c *api.Command) bool { return strings.HasSuffix(c.Owner, " for me: me") }},
	"WithNeed":           {1, func(c *api.Command) bool { return c.Need == 1 }},
	// It sends nothing.
	"WithReport": {func(context.Context, lockapi.Report) {}, func(*api.Command) bool { return true }},
}

func TestEveryOptionReachesEveryAcquire(t *testing.T) {
	sessiontest.InWorld(t, func(t *testing.T, w *sessiontest.World) {
		client, line := w.Client(lockapi.Options{})
		for i, sample := range handlesOf(client, "sample") {
			for _, option := range methodsOf(sample, "With") {
				effect, listed := optionEffects[option]
				require.True(t, listed, "add "+option+" to optionEffects")
				for _, method := range methodsOf(sample, "Acquire") {
					name := fmt.Sprintf("%T.%s.%s", sample, option, method)
					with := reflect.ValueOf(handlesOf(client, name)[i]).MethodByName(option)
					arguments := slices.Repeat([]reflect.Value{reflect.ValueOf(effect.argument)}, with.Type().NumIn())
					handle := with.Call(arguments)[0].Interface()
					line.Forget()
					grant, err := acquireBy(w.Ctx, handle, method)
					require.NoError(t, err, name)
					sent := line.Sent(api.OpAcquire)[0].Command
					require.True(t, effect.shows(&sent), name+" drops the option")
					require.Equal(t, strings.HasPrefix(method, "Try"), sent.Wait == 0, name+" has the wrong wait")
					shared := sent.Specs[0].Mode == api.Shared
					require.Equal(t, strings.Contains(method, "RAcquire"), shared, name+" has the wrong mode")
					w.Release(grant)
				}
			}
		}
	})
}

func TestEveryAcquireValidatesItsName(t *testing.T) {
	sessiontest.InWorld(t, func(t *testing.T, w *sessiontest.World) {
		client, line := w.Client(lockapi.Options{})
		longest := strings.Repeat("x", api.NameSizeMax)
		for _, name := range []string{"", "a\x00", "a\xff", longest + "x"} {
			for _, handle := range handlesOf(client, name) {
				for _, method := range methodsOf(handle, "Acquire") {
					_, err := acquireBy(w.Ctx, handle, method)
					assert.ErrorIs(t, err, lockapi.ErrInvalid, fmt.Sprintf("%T.%s of %.9q", handle, method, name))
				}
			}
			_, err := client.All(lockapi.Exclusive(name)).DryRun(w.Ctx)
			assert.ErrorIs(t, err, lockapi.ErrInvalid, "DryRun")
			_, err = client.Load(w.Ctx, name)
			assert.ErrorIs(t, err, lockapi.ErrInvalid, "Load")
			assert.ErrorIs(t, client.StoreWithin(w.Ctx, name, "v"), lockapi.ErrInvalid, "Store")
			assert.ErrorIs(t, client.ExpectJob(w.Ctx, name, time.Hour), lockapi.ErrInvalid, "ExpectJob")
			assert.ErrorIs(t, client.ForgetJob(w.Ctx, name), lockapi.ErrInvalid, "ForgetJob")
		}
		require.Empty(t, line.Sent(api.OpAcquire, api.OpStore, api.OpJob), "an invalid request was sent")
		w.Release(w.Acquire(client.Mutex(longest)))
	})
}
