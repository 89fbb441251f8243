//go:build external && linux

package proxies

import (
	"context"
	"encoding/json"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// aftermath is long enough for a holder to lose its lock, and for two idle timeouts.
const aftermath = backend.DefaultTTL + time.Second

// A pair is a holder with the default TTL, and a waiter whose renewals are too rare to keep its
// connection from being idle.
type pair struct {
	holder, waiter client
	held, next     *hold
	granted        chan error // when next is set
}

func TestProxies(t *testing.T) {
	for _, of := range products {
		t.Run(of.name, func(t *testing.T) {
			t.Parallel()
			cluster := servers.StartLockd(t, 3)
			p := startProxy(t, of, cluster.Nodes.Addresses())
			pairs := map[string]*pair{}
			for language, open := range languages {
				pairs[language] = &pair{holder: open(t, p, backend.DefaultTTL), waiter: open(t, p, 10*time.Minute)}
			}
			for _, event := range []struct {
				name   string
				happen func()
			}{
				{"idle", func() { time.Sleep(idleTimeout) }},
				{"reload", p.reloadConfiguration},
				{"restart", p.restart},
				{"rolling-restart", func() {
					for range 2 { // a proxy that bans failed nodes soon has none left
						for _, node := range cluster.Nodes {
							(&servers.Process{Process: node.Latest()}).Interrupt()
							p.passOtherTraffic()
							cluster.Restart(t, node)
						}
					}
				}},
				{"hung-leader", func() {
					_, leader := cluster.Roles(t)
					leader.Signal(syscall.SIGSTOP)
				}},
			} {
				t.Run(event.name, func(t *testing.T) {
					for language, pair := range pairs {
						pair.queue(t, cluster.Nodes[0], event.name+language)
					}
					event.happen()
					time.Sleep(aftermath)
					for language, pair := range pairs {
						t.Run(language, pair.handOver)
					}
				})
			}
			if t.Failed() {
				t.Log(p.process.Output())
			}
		})
	}
}

// queue returns when the holder has the lock, and the waiter is in its queue.
func (p *pair) queue(t *testing.T, node *launcher.Node, name string) {
	ctx, cancel := context.WithTimeout(context.Background(), kit.WaitTimeout)
	t.Cleanup(cancel)
	var err error
	p.held, err = p.holder(ctx, name)
	require.NoError(t, err, name)
	p.granted = make(chan error, 1)
	go func(granted chan<- error) {
		var err error
		p.next, err = p.waiter(ctx, name)
		granted <- err
	}(p.granted)
	kit.WaitFor(t, "a waiter for "+name, func() bool {
		var lock struct {
			Waiters int `json:"waiter_count"`
		}
		text, _ := launcher.Get(ctx, "http://"+node.Address+"/v1/locks/"+name)
		return json.Unmarshal(text, &lock) == nil && lock.Waiters == 1
	})
}

func (p *pair) handOver(t *testing.T) {
	select {
	case err := <-p.granted:
		t.Fatalf("the wait has ended before the release: %v", err)
	default:
	}
	valid, err := p.held.release(t.Context())
	require.NoError(t, err)
	require.True(t, valid, "the holder has lost its lock")
	require.NoError(t, <-p.granted)
	require.Greater(t, p.next.token, p.held.token, "the waiter's token is not higher")
	valid, err = p.next.release(t.Context())
	require.NoError(t, err)
	require.True(t, valid, "the waiter has lost its lock")
}
