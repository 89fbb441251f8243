package fleet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/test/kit/memnet"
)

const (
	testKey   = "0123456789abcdef0123456789abcdef"
	heartbeat = 700 * time.Millisecond // the default
	delay     = 250 * time.Microsecond // between replicas
)

// A testFleet runs replicas in virtual time, with a discovery that the test controls.
type testFleet struct {
	t       *testing.T
	network *memnet.Network
	host    memnet.Host
	config  func(*Config)
	log     kit.LogBuffer

	isStrict bool // its replicas are not Ephemeral by default

	mu      sync.Mutex // guards the fields below
	listed  []string
	started int
}

type testReplica struct {
	*Replica
	config Config
}

func newTestFleet(t *testing.T, config func(*Config)) *testFleet {
	// Default directories are named after the address, and all tests have one temporary directory.
	ip := fmt.Sprintf("127.%d.%d.%d", rand.N(256), rand.N(256), rand.N(256))
	network := memnet.New(delay)
	f := &testFleet{t: t, network: network, host: network.Host(ip), config: config}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(f.log.String())
		}
	})
	return f
}

func (f *testFleet) discover(context.Context) ([]string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.listed), nil
}

// list returns the configuration of a new replica, which discovery lists from now on.
func (f *testFleet) list() Config {
	address := f.host.Address()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.started++
	f.listed = append(f.listed, address)
	id := fmt.Sprint("r", f.started)
	c := Config{
		Discover: f.discover, Key: []byte(testKey), ID: id, Listen: address, DataDir: f.t.TempDir(),
		LeaveOnClose: true, Logger: slog.New(slog.NewTextHandler(&f.log, nil)).With("replica", id),
		MinReplicas: 1, PublicHandler: true, // defaults_test.go has the tests of their defaults
		wiring: wiring.Extras{Network: f.host, Clock: bubble.Clock},
	}
	if f.config != nil {
		f.config(&c)
	}
	if !f.isStrict {
		c.Ephemeral = c.LeaveOnClose || c.DataDir == ""
	}
	return c
}

func (f *testFleet) unlist(r *testReplica) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.listed = slices.DeleteFunc(f.listed, func(address string) bool { return address == r.config.Listen })
}

// dialHTTP is an http.Transport's DialContext.
func (f *testFleet) dialHTTP(ctx context.Context, _, address string) (net.Conn, error) {
	return f.host.Dial(ctx, address)
}

func (f *testFleet) context() context.Context {
	ctx, cancel := context.WithTimeout(f.t.Context(), 2*time.Minute)
	f.t.Cleanup(cancel)
	return ctx
}

// start starts n replicas together.
func (f *testFleet) start(n int) []*testReplica {
	f.t.Helper()
	configs := make([]Config, n)
	for i := range configs {
		configs[i] = f.list()
	}
	return f.open(configs...)
}

// open starts replicas, and waits until they can take locks.
func (f *testFleet) open(configs ...Config) (all []*testReplica) {
	f.t.Helper()
	for _, c := range configs {
		all = append(all, f.launch(c))
	}
	for _, r := range all {
		require.NoError(f.t, r.node.WaitHealthy(f.context()))
	}
	return all
}

// launch starts a replica without waiting.
func (f *testFleet) launch(c Config) *testReplica {
	f.t.Helper()
	opened, err := Open(f.context(), c)
	require.NoError(f.t, err)
	r := &testReplica{Replica: opened, config: c}
	f.t.Cleanup(r.kill)
	return r
}

// kill stops a replica without a word to the others.
func (r *testReplica) kill() {
	_ = r.backend.Close()
	_ = r.node.Abort()
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	_ = r.Client().Close(ended)
}

func (f *testFleet) crash(all ...*testReplica) {
	for _, r := range all {
		r.kill()
		f.unlist(r)
	}
}

func withoutLeaveOnClose(c *Config) { c.LeaveOnClose = false }

// withLongLeases gives the replicas a TTL that their first wait does not cover.
func withLongLeases(c *Config) { c.Client.TTL, c.BootstrapWait = time.Hour, lockapi.DefaultTTL }

// leave closes replicas together, and unlists them.
func (f *testFleet) leave(all ...*testReplica) {
	f.t.Helper()
	errs := make([]error, len(all))
	var leaving sync.WaitGroup
	for i, r := range all {
		leaving.Go(func() {
			errs[i] = r.Close(f.t.Context())
			f.unlist(r)
		})
	}
	leaving.Wait()
	require.NoError(f.t, errors.Join(errs...))
}

func (r *testReplica) status() admin.Status {
	status, _ := r.Admin().Status(context.Background()) // never fails
	return status
}

// awaitShape waits until the replicas are one cluster with that many voters and standbys, all of
// them alive, and returns the voters.
func (f *testFleet) awaitShape(all []*testReplica, voters, standbys int) (voting []*testReplica) {
	f.t.Helper()
	kit.WaitFor(f.t, fmt.Sprintf("%d voters and %d standbys", voters, standbys), func() bool {
		first := all[0].status()
		leader := slices.IndexFunc(all, func(r *testReplica) bool { return r.ID() == first.Leader })
		if leader < 0 {
			return false
		}
		voting = nil
		members := all[leader].status().Nodes
		for _, m := range members {
			i := slices.IndexFunc(all, func(r *testReplica) bool { return r.ID() == m.ID })
			if i < 0 || !m.Alive || all[i].status().Fleet.Spare { // a new standby has no log at first
				return false
			}
			if m.Voter {
				voting = append(voting, all[i])
			}
		}
		apart := slices.ContainsFunc(all, func(r *testReplica) bool {
			return r.status().ClusterID != first.ClusterID || r.Health() != nil
		})
		return !apart && len(voting) == voters && len(members) == voters+standbys
	})
	return voting
}

// token takes and releases a lock, and returns its token.
func (f *testFleet) token(r *testReplica) (token lockapi.Token) {
	f.t.Helper()
	require.NoError(f.t, r.Client().Mutex("counter").Do(f.context(), func(_ context.Context, t lockapi.Token) error {
		token = t
		return nil
	}))
	return token
}

func (f *testFleet) hold(r *testReplica, name string) *lockapi.Grant {
	f.t.Helper()
	grant, err := r.Client().Mutex(name).Acquire(f.context())
	require.NoError(f.t, err)
	return grant
}

func (f *testFleet) requireTaken(r *testReplica, name string) {
	f.t.Helper()
	_, err := r.Client().Mutex(name).TryAcquire(f.context())
	require.ErrorIs(f.t, err, lockapi.ErrNotAcquired)
}

func without(all []*testReplica, gone ...*testReplica) []*testReplica {
	return slices.DeleteFunc(slices.Clone(all), func(r *testReplica) bool { return slices.Contains(gone, r) })
}
