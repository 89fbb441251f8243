//go:build linux

package bridge_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/backends"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
	"github.com/lockd-io/lockd/test/kit/pause"
)

var rounds = flag.Int("rounds", 4, "how often a bridge is killed, and how often one is paused, on each backend")

// roundsAtOnce bounds the processes. An outage mostly waits for its lease.
const roundsAtOnce = 8

// No next holder starts while the old one's check passes.
func TestBridgeFailsUnderAHolder(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	backends.Each(t, func(t *testing.T, url string) {
		rival := openRival(t, url)
		slots := make(chan struct{}, roundsAtOnce)
		var running sync.WaitGroup
		for i := range 2 * *rounds {
			r := outage{
				url: url, rival: rival, driver: drivers()[i/2%2], kills: i%2 == 0, recovers: i/4%2 == 1,
				ttl: time.Second,
			}
			slots <- struct{}{}
			running.Go(func() {
				defer func() { <-slots }()
				t.Run(fmt.Sprint(i), func(t *testing.T) {
					for !r.play(t) {
						r.ttl *= 2
						require.Less(t, r.ttl, kit.WaitTimeout, "no grant has lasted until its fault")
					}
				})
			})
		}
		running.Wait()
	})
}

// An outage kills or pauses the bridge of one holder, while a rival waits.
type outage struct {
	url      string
	rival    *lockapi.Client
	driver   []string
	kills    bool
	recovers bool // another bridge can start, or the paused one resumes at a random time
	ttl      time.Duration
}

// play returns false if a busy host has ended the grant before the fault.
func (r *outage) play(t *testing.T) bool {
	ctx, cancel := context.WithTimeout(t.Context(), kit.WaitTimeout+4*r.ttl)
	defer cancel()
	name := fmt.Sprint(t.Name(), "/", r.ttl)
	f := newFamily(t, r.url)
	dir, _, _ := strings.Cut(strings.TrimPrefix(f.path, "PATH="), ":")
	program := filepath.Join(dir, "lockd")
	holder, err := clientdriver.Start(clientdriver.Options{Command: r.driver, Env: f.env})
	require.NoError(t, err)
	defer holder.Kill()
	_, err = holder.Connect(ctx, []string{r.url}, r.ttl)
	require.NoError(t, err)
	held, err := holder.Acquire(ctx, clientdriver.Request{
		Locks: []clientdriver.Lock{{Name: name}}, WaitMillis: clientdriver.Forever,
	})
	require.NoError(t, err)
	passes := func() bool {
		valid, err := held.Check(ctx)
		require.NoError(t, err)
		return valid
	}
	next := r.rival.Mutex(name).AcquireAsync(ctx)
	time.Sleep(rand.N(r.ttl / 2)) // any phase of the renewals
	bridges := f.bridges()
	if !passes() {
		return false
	}
	require.Len(t, bridges, 1)

	var giveUp <-chan time.Time // on a holder that has survived
	if r.recovers {
		giveUp = time.After(3 * r.ttl)
	} else {
		require.NoError(t, os.Remove(program))
		require.NoError(t, os.WriteFile(program, []byte("#!/bin/sh\n"), 0o700))
	}
	r.inject(t, bridges, name)
	select {
	case <-next.Done():
	case <-giveUp:
		_, err := held.Release(ctx)
		require.NoError(t, err)
	}
	grant, err := next.Result()
	require.NoError(t, err)
	require.False(t, passes(), "the next holder has started")
	require.Greater(t, uint64(grant.Token), uint64(held.Tokens[0]))

	// What the bridge still had to say revives nothing, and frees nothing of the rival's.
	signal(bridges, syscall.SIGCONT)
	if r.recovers || !r.kills {
		kit.WaitFor(t, "the holder to reach the backend again", func() bool {
			again, err := holder.Acquire(ctx, clientdriver.Request{Locks: []clientdriver.Lock{{Name: name}}})
			require.Nil(t, again, "the old holder has taken the rival's lock")
			return err == nil
		})
		require.False(t, passes(), "the grant has been revived")
	}
	require.NoError(t, grant.Release(ctx))
	return true
}

func (r *outage) inject(t *testing.T, bridges []int, name string) {
	if r.kills {
		signal(bridges, syscall.SIGKILL)
		return
	}
	bridge, err := os.FindProcess(bridges[0])
	require.NoError(t, err)
	if r.recovers {
		require.NoError(t, pause.Processes(bridge))
		time.AfterFunc(rand.N(2*r.ttl), func() { _ = bridge.Signal(syscall.SIGCONT) })
		return
	}
	// On local://, a process that is paused just as it uses the log blocks all others.
	kit.WaitFor(t, "a pause that blocks no other process", func() bool {
		require.NoError(t, pause.Processes(bridge))
		ctx, cancel := context.WithTimeout(t.Context(), r.ttl)
		defer cancel()
		_, err := r.rival.Mutex(name).TryAcquire(ctx)
		if errors.Is(err, lockapi.ErrNotAcquired) {
			return true
		}
		require.Error(t, err, "a try has overtaken the holder and the waiter")
		require.NoError(t, bridge.Signal(syscall.SIGCONT))
		return false
	})
}
