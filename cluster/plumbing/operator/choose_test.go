package operator

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/dnscache"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/lockapi/remote"
)

func TestChoiceOfNode(t *testing.T) {
	type nodes = map[string]admin.Status
	spare, restored := member("c1", "s", "c"), member("c2", "b", "b")
	spare.Fleet, restored.Predecessors = &admin.FleetStatus{Spare: true}, []string{"c1"}
	own, mutual := member("c1", "b", "b"), member("c1", "a", "a") // have restored their own backup, and c2's
	own.Predecessors, mutual.Predecessors = []string{"c1"}, []string{"c2", "c1"}
	for name, row := range map[string]struct {
		nodes   nodes
		cluster string
		want    string // the address and the cluster header, or "" for a *remote.ClustersError
	}{
		"the leader":         {nodes{"a:1": member("c1", "a", "b"), "b:1": member("c1", "b", "b")}, "", "b:1 c1"},
		"the one that runs":  {nodes{"b:1": member("c1", "b", "")}, "", "b:1 c1"},
		"an unlisted leader": {nodes{"a:1": spare, "c:1": member("c1", "c", "c")}, "", "c:1 c1"},
		"past a partition":   {nodes{"a:1": member("c1", "a", ""), "c:1": member("c1", "c", "c")}, "", "c:1 c1"},
		"a member, no spare": {nodes{"a:1": spare, "b:1": member("c1", "b", "c")}, "", "b:1 c1"},
		"not a new node":     {nodes{"a:1": member("", "a", ""), "b:1": member("c1", "b", "")}, "", "b:1 c1"},
		"not a stranger":     {nodes{"a:1": member("c1", "a", "c"), "c:1": member("c2", "c", "c")}, "", "a:1 c1"},
		"the successor":      {nodes{"a:1": member("c1", "a", "a"), "b:1": restored}, "c1", "b:1 c2"},
		"its own successor":  {nodes{"b:1": own}, "c1", "b:1 c1"},
		"before its restore": {nodes{"a:1": member("c1", "a", "a"), "b:1": own}, "", "a:1 c1"},
		"mutual successors":  {nodes{"a:1": mutual, "b:1": restored}, "", ""},
		"two clusters":       {nodes{"a:1": member("c1", "a", "a"), "b:1": member("c2", "b", "b")}, "", ""},
		"another cluster":    {nodes{"a:1": member("c1", "a", "a")}, "c2", ""},
	} {
		t.Run(name, func(t *testing.T) {
			scripted(t, func(t *testing.T, s *script, _ *Client) {
				s.set(row.nodes)
				s.silent["silent:1"] = true
				c, began := s.open(remote.Options{Cluster: row.cluster}, "silent:1", "a:1", "b:1"), time.Now()
				if row.want != "" {
					s.steps <- reply(200, "{}")
				}
				_, err := c.Finalize(t.Context(), false)
				assert.Equal(t, row.want, strings.Join(s.served, ","))
				assert.Equal(t, row.want == "", errors.As(err, new(*remote.ClustersError)))
				assert.Equal(t, stragglerWait, time.Since(began))
			})
		})
	}
}

//fault:operator-leaves-its-endpoints
func TestEndpointsOnly(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, _ *Client) {
		s.set(map[string]admin.Status{"a:1": member("c1", "a", "c"), "c:1": member("c1", "c", "c")})
		c := s.open(remote.Options{EndpointsOnly: true}, "a:1")
		s.steps <- reply(200, "{}")
		_, err := c.Finalize(t.Context(), false)
		require.NoError(t, err)
		assert.Equal(t, []string{"a:1 c1"}, s.served)
		_, err = c.StatusAt(t.Context(), "c:1")
		require.ErrorIs(t, err, ErrNotEndpoint)
	})
}

// An action that could not be sent goes to another node, even one behind the same name.
func TestFailoverBeforeSending(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, _ *Client) {
		c := s.open(remote.Options{}, "nodes:1")
		ips := map[string]string{"a": "192.0.2.1", "b": "192.0.2.2"}
		c.names = dnscache.New(func(context.Context, string) ([]string, error) { return []string{ips["a"], ips["b"]}, nil })
		for _, id := range []string{"a", "b"} {
			s.set(map[string]admin.Status{ips[id] + ":1": member("c1", id, id)})
			s.steps <- reply(200, "{}")
			_, err := c.Finalize(t.Context(), false)
			require.NoError(t, err)
		}
		assert.Equal(t, []string{"192.0.2.1:1 c1", "192.0.2.2:1 c1"}, s.served)
	})
}

// A lookup can take longer than all of the client's timeouts.
func TestSlowLookups(t *testing.T) {
	const took = 3 * responseTimeout
	for name, call := range map[string]func(context.Context, *Client) error{
		"Status":   func(ctx context.Context, c *Client) error { _, err := c.Status(ctx); return err },
		"StatusAt": func(ctx context.Context, c *Client) error { _, err := c.StatusAt(ctx, "a:1"); return err },
		"StatusOfAll": func(ctx context.Context, c *Client) error {
			return c.StatusOfAll(ctx, []string{"192.0.2.1:1", "a:1"})[1].Err
		},
		"Fetch": func(ctx context.Context, c *Client) error {
			_, _, err := Fetch[admin.Status](ctx, c, "/v1/status", "nodes")
			return err
		},
	} {
		scripted(t, func(t *testing.T, s *script, c *Client) {
			s.set(map[string]admin.Status{"192.0.2.1:1": member("c1", "a", "a")})
			c.names = dnscache.New(func(ctx context.Context, _ string) ([]string, error) {
				wait.For(ctx, nil, took)
				return []string{"192.0.2.1"}, ctx.Err()
			})
			assert.NoError(t, call(t.Context(), c), name)
		})
	}
}

// Nodes with a long heartbeat timeout can be far apart, and need long to examine each other.
func TestPatienceFollowsTheHeartbeatTimeout(t *testing.T) {
	for timeout, waits := range map[time.Duration]bool{0: false, time.Second: false, 3 * time.Second: true} {
		scripted(t, func(t *testing.T, s *script, c *Client) {
			status := member("c1", "a", "a")
			status.Condition.HeartbeatTimeout = timeout
			s.set(map[string]admin.Status{"a:1": status})
			s.steps <- func(w http.ResponseWriter, r *http.Request) {
				wait.For(r.Context(), nil, 12*time.Second)
				reply(200, `{"ok":true}`)(w, r)
			}
			verdict, err := c.OKToStop(t.Context(), "b")
			assert.Equal(t, waits, verdict.OK, "%v: %v", timeout, err)
		})
	}
}

// However long an action may take, the client soon gives up on nodes that do not respond.
func TestUnreachedNodes(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, _ *Client) {
		s.silent["silent:1"] = true
		for endpoint, want := range map[string]struct {
			after time.Duration
			why   error
		}{"silent:1": {reachTimeout, dial.ErrSilent}, "down:1": {refusedTimeout, syscall.ECONNREFUSED}} {
			began := time.Now()
			_, err := s.open(remote.Options{}, endpoint).Finalize(t.Context(), false)
			wantOutcome(t, err, backend.ErrUnavailable)
			unreached, _ := errors.AsType[*remote.UnreachedError](err)
			assert.Equal(t, []remote.EndpointError{{Endpoint: endpoint, Err: want.why}}, unreached.Endpoints)
			assert.Equal(t, want.after, time.Since(began))
		}
	})
}

// Without a quorum, the operator needs to know which nodes are down.
func TestErrorWithoutLeaderNamesEveryEndpoint(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, _ *Client) {
		s.set(map[string]admin.Status{"a:1": member("c1", "a", "")})
		s.steps <- reply(503, `{"code":"unavailable"}`)
		_, err := s.open(remote.Options{}, "a:1", "down:1").Finalize(t.Context(), false)
		unreached, _ := errors.AsType[*remote.UnreachedError](err)
		want := []remote.EndpointError{{Endpoint: "a:1"}, {Endpoint: "down:1", Err: syscall.ECONNREFUSED}}
		assert.Equal(t, want, unreached.Endpoints)
	})
}
