package remote

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/dnscache"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// otherCluster returns a cluster with another id.
func (w *world) otherCluster(t *testing.T) *world {
	other := newWorld(t, 1)
	other.mu.Lock()
	other.nodes[0].cluster = "c2"
	other.mu.Unlock()
	other.nodes[0].stop()
	other.nodes[0].start()
	return other
}

// patient is for tests in which every node must report its cluster, however slow it is.
var patient = Options{clusterWait: time.Minute}

// openCommand opens session n of a test.
func openCommand(n uint64) api.Command {
	return api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 7, Lo: n}, Secret: api.Secret{byte(n), 9}, TTL: api.Hour}
}

// If a client's endpoints belong to two clusters, opens and reads fail with both cluster IDs in the
// error, whichever responds first. They succeed when the IDs match.
func TestEndpointsOfTwoClusters(t *testing.T) {
	t.Parallel()
	for range 20 {
		w := newWorld(t, 1)
		other := w.otherCluster(t)
		b, err := Open([]string{w.nodes[0].proxy.Address(), other.nodes[0].proxy.Address()}, patient)
		require.NoError(t, err)
		ctx := context.Background()
		_, opens := b.Do(ctx, openCommand(1))
		_, reads := b.Inspect(ctx, backend.Query{Name: "x"})
		for _, err := range []error{opens, reads} {
			var two *ClustersError
			if !errors.As(err, &two) || len(two.Clusters) != 2 || !is(err, lockapi.ErrInvalid) ||
				!strings.Contains(err.Error(), "c1") || !strings.Contains(err.Error(), "c2") {
				t.Errorf("got %v; want a ClustersError that names c1 and c2", err)
			}
		}
		if n := w.nodes[0].commands() + other.nodes[0].commands(); n != 0 {
			t.Errorf("%d commands were sent", n)
		}
		if t.Failed() {
			return
		}
		other.mu.Lock()
		other.nodes[0].cluster = "c1"
		other.mu.Unlock()
		w.mu.Lock()
		w.nodes[0].cluster = "c1"
		w.mu.Unlock()
		other.nodes[0].stop()
		other.nodes[0].start()
		until(t, "a session is opened", func() bool {
			_, err := b.Do(ctx, openCommand(2))
			return err == nil
		})
		b.Close()
	}
}

// An endpoint from another cluster responds only after a session is open. That session continues,
// but no new ones are opened.
func TestLateEndpointOfAnotherCluster(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	other := w.otherCluster(t)
	other.nodes[0].proxy.SetDown(true)
	b, err := Open([]string{w.nodes[0].proxy.Address(), other.nodes[0].proxy.Address()}, Options{})
	require.NoError(t, err)
	defer b.Close()
	u := w.user(b, 1)
	other.nodes[0].proxy.SetDown(false)
	n := uint64(9)
	until(t, "the other cluster is found", func() bool {
		n++
		_, err := b.Do(context.Background(), openCommand(n))
		return is(err, lockapi.ErrInvalid)
	})
	before := w.nodes[0].commands()
	for i := range uint64(20) {
		if _, err := b.Do(context.Background(), openCommand(n+1+i)); !is(err, lockapi.ErrInvalid) {
			t.Errorf("another session is opened: %v", err)
		}
	}
	if w.nodes[0].commands() != before {
		t.Error("an open was sent")
	}
	for i := range 3 {
		if r := u.do(u.acquire(fmt.Sprint(i))); r.Status != api.StatusOK {
			t.Errorf("got %+v; want StatusOK", r)
		}
		w.nodes[0].proxy.Reset()
	}
}

// The endpoint that first identified the client's cluster now belongs to another: its disk was
// wiped, and it bootstrapped a new one.
func TestEndpointLeavesItsCluster(t *testing.T) {
	b := newAddressBook([]string{"a", "b"})
	for _, endpoint := range []string{"a", "b"} {
		b.learnCluster(endpoint, endpoint, &lockdv1.Hello{Node: endpoint, ClusterId: "c1"})
	}
	assert.NoError(t, b.clustersError())
	b.learnCluster("a", "a", &lockdv1.Hello{Node: "a", ClusterId: "c2"})
	if err := b.clustersError(); !errors.Is(err, lockapi.ErrInvalid) ||
		!strings.Contains(err.Error(), "a to c2, this client to c1") {
		t.Errorf("the endpoints belong to two clusters: %v", err)
	}
}

// An endpoint has no cluster yet and might form a different one. While the client's cluster is
// unreachable, no command is sent there, because that node could execute it later.
func TestNodeThatFormsAnotherCluster(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	other := w.otherCluster(t)
	become := func(cluster string) {
		other.mu.Lock()
		other.nodes[0].cluster = cluster
		other.mu.Unlock()
		other.nodes[0].mu.Lock()
		other.nodes[0].leaderless = cluster == ""
		other.nodes[0].mu.Unlock()
		other.nodes[0].stop()
		other.nodes[0].start()
	}
	become("")
	b, err := Open([]string{w.nodes[0].proxy.Address(), other.nodes[0].proxy.Address()}, Options{})
	require.NoError(t, err)
	defer b.Close()
	w.user(b, 1)
	w.nodes[0].proxy.SetDown(true)
	for n, cluster := range []string{"", "c2"} {
		become(cluster)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		if r, err := b.Do(ctx, openCommand(uint64(5+n))); err == nil {
			t.Errorf("a client of c1 is answered by a node of %q: %+v", cluster, r)
		}
		cancel()
	}
	if n := other.nodes[0].commands(); n != 0 {
		t.Errorf("%d commands were sent", n)
	}
}

// dialTwo connects 192.0.2.1:7600 and 192.0.2.2:7600 to two local listeners. A name's addresses
// share a port, which listeners cannot do on macOS: it has only one IPv4 loopback address.
func dialTwo(first, second string) dial.Func {
	routes := map[string]string{"192.0.2.1:7600": first, "192.0.2.2:7600": second}
	return func(ctx context.Context, address string) (net.Conn, error) { return dial.TCP(ctx, routes[address]) }
}

// All addresses of a host name are tried: the first does not respond, the second does.
func TestNameWithASilentAddress(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections, and sends nothing
	require.NoError(t, err)
	defer silent.Close()
	lookups := make(chan string, 99)
	b, err := Open([]string{"several.example:7600"}, Options{
		Dial: dialTwo(silent.Addr().String(), w.nodes[0].proxy.Address()),
		lookup: func(_ context.Context, host string) ([]string, error) {
			lookups <- host
			return []string{"192.0.2.1", "192.0.2.2"}, nil
		},
	})
	require.NoError(t, err)
	defer b.Close()
	u := w.user(b, 1)
	before := len(lookups)
	w.nodes[0].proxy.Reset()
	if r := u.do(u.acquire("x")); r.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", r)
	}
	if len(lookups) == before {
		t.Error("the name was not resolved again")
	}
}

// Two nodes behind one host name belong to different clusters.
func TestNameOfTwoClusters(t *testing.T) {
	w := newWorld(t, 1)
	other := w.otherCluster(t)
	o := patient
	o.Dial = dialTwo(w.nodes[0].proxy.Address(), other.nodes[0].proxy.Address())
	o.lookup = func(context.Context, string) ([]string, error) { return []string{"192.0.2.1", "192.0.2.2"}, nil }
	b, err := Open([]string{"several.example:7600"}, o)
	require.NoError(t, err)
	defer b.Close()
	if _, err := b.Do(context.Background(), openCommand(1)); !is(err, lockapi.ErrInvalid) {
		t.Errorf("got %v; want ErrInvalid", err)
	}
}

// A client that was given its cluster's ID refuses another cluster, even if it reaches no other.
func TestConfiguredCluster(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	for id, accepted := range map[string]bool{"c1": true, "c2": false} {
		o := patient
		o.Cluster = id
		b, err := Open([]string{w.nodes[0].proxy.Address()}, o)
		require.NoError(t, err)
		_, err = b.Do(t.Context(), openCommand(1))
		if _, refused := errors.AsType[*ClustersError](err); refused == accepted || accepted && err != nil {
			t.Errorf("%s: got %v; want accepted: %t", id, err, accepted)
		}
		b.Close()
	}
}

func TestConflictEndsWithItsCause(t *testing.T) {
	resolveTo := func(hosts ...string) func(*Backend) {
		return func(b *Backend) {
			b.names = namesOf(b.book.given)
			b.ctx = t.Context()
			b.dns = dnscache.New(func(context.Context, string) ([]string, error) { return hosts, nil })
			b.lookUp("b:1")
			b.work.Wait()
		}
	}
	ours := &lockdv1.Hello{Node: "n", ClusterId: "c1"}
	for name, end := range map[string]func(*Backend){
		"the node joins":      func(b *Backend) { b.book.learnCluster("b:1", "x:1", ours) },
		"one other address":   resolveTo("y"),
		"two other addresses": resolveTo("y", "z"),
		"a restore": func(b *Backend) {
			b.book.learn("y:1", &lockdv1.Hello{ClusterId: "c2", Predecessors: []string{"c1"}})
		},
	} {
		b, _ := idleBackend()
		b.book = newAddressBook([]string{"a:1", "b:1", "c:1"})
		b.log, b.linkChanged = slog.New(slog.DiscardHandler), make(chan struct{})
		b.book.learnCluster("a:1", "a:1", ours)
		b.book.learnCluster("b:1", "x:1", &lockdv1.Hello{Node: "n", ClusterId: "c2"})
		b.book.learnCluster("c:1", "c:1", &lockdv1.Hello{Node: "n"})
		b.book.learnCluster("advertised:1", "advertised:1", &lockdv1.Hello{Node: "n", ClusterId: "c3"})
		resolveTo("x", "y")(b)
		assert.Equal(t, &ClustersError{map[string]string{"a:1": "c1", "x:1": "c2"}}, b.checkClusters())
		assert.Equal(t, []string{"b:1", "c:1"}, b.book.endpointsToPoll())
		end(b)
		assert.NoError(t, errors.Join(b.checkClusters(), b.Reach(t.Context())), name)
		assert.Equal(t, []string{"c:1"}, b.book.endpointsToPoll())
	}
}

func TestConfiguredClusterOutlastsRetries(t *testing.T) {
	scripted(t, func(t *testing.T, _ *script, first *Backend) {
		b, err := Open([]string{"a:1"},
			Options{Cluster: "c2", Dial: first.options.Dial, AuthTokenFile: first.options.AuthTokenFile})
		require.NoError(t, err)
		defer b.Close()
		pass(time.Second)
		assert.ErrorIs(t, b.Reach(t.Context()), backend.ErrInvalid)
	})
}

func TestStaleAddressesAreForgotten(t *testing.T) {
	b := newAddressBook([]string{"a:1"})
	b.learn("a:1", &lockdv1.Hello{Node: "n1", Addresses: []string{"old:1"}})
	b.learn("a:1", &lockdv1.Hello{Node: "n2", Addresses: []string{"new:1"}})
	assert.Equal(t, []string{"a:1", "new:1"}, b.endpoints())
	assert.Equal(t, "new:1", b.leader(&lockdv1.Hello{Leader: "n1", LeaderAddress: "new:1"}))
	b.follow("c2")
	assert.Equal(t, "new:1", b.leader(&lockdv1.Hello{Leader: "n2", LeaderAddress: "new:1"}))
}

// A cluster that has restored its own backup is its own predecessor, and still the same cluster.
func TestOwnPredecessor(t *testing.T) {
	book := newAddressBook([]string{"a:1", "b:1"})
	book.learn("a:1", &lockdv1.Hello{ClusterId: "c1", Node: "a", Predecessors: []string{"c1"}})
	h := &lockdv1.Hello{ClusterId: "c1", Node: "b", Leader: "a", LeaderAddress: "inner:1", Predecessors: []string{"c1"}}
	book.learn("b:1", h)
	if got := book.leader(h); got != "a:1" {
		t.Errorf("the leader's address is %q; want a:1, where it has responded", got)
	}
}

// become changes the cluster that the only node reports.
func (w *world) become(cluster string, awaits bool, after ...string) {
	w.mu.Lock()
	w.nodes[0].cluster, w.nodes[0].awaits, w.nodes[0].after = cluster, awaits, after
	w.mu.Unlock()
	w.nodes[0].stop()
	w.nodes[0].start()
}

// The cluster is lost, and a new one waits for the backup. The client only uses the new cluster
// once that is restored: its session has ended, and it can open another. It does not go back when
// one of the lost cluster's nodes returns.
func TestSuccessor(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	next := w.otherCluster(t)
	next.become("c2", true)
	next.nodes[0].proxy.SetDown(true)
	b, err := Open([]string{w.nodes[0].proxy.Address(), next.nodes[0].proxy.Address()}, Options{})
	require.NoError(t, err)
	defer b.Close()
	u := w.user(b, 1)
	events := u.attach()
	next.nodes[0].proxy.SetDown(false)
	w.nodes[0].proxy.SetDown(true)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if r, err := b.Do(ctx, openCommand(5)); err == nil {
		t.Errorf("the backup is not there yet: %+v", r)
	}
	if n := next.nodes[0].commands(); n != 0 {
		t.Errorf("%d commands were sent", n)
	}
	next.become("c2", false, "c1", "c0")
	for o := range events {
		if o.Kind == api.OutcomeEnded && o.Result.Status != api.StatusSessionGone {
			t.Errorf("got %+v; want StatusSessionGone", o)
		}
	}
	if r, err := b.Do(t.Context(), openCommand(6)); err != nil || r.Status != api.StatusOK {
		t.Errorf("got %+v, %v; want StatusOK", r, err)
	}
	before := w.nodes[0].commands()
	w.nodes[0].proxy.SetDown(false)
	next.nodes[0].proxy.SetDown(true)
	ctx, cancel = context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if r, err := b.Do(ctx, openCommand(7)); err == nil || w.nodes[0].commands() != before {
		t.Errorf("the lost cluster answers: %+v", r)
	}
	next.nodes[0].proxy.SetDown(false)
	if r, err := b.Do(t.Context(), openCommand(8)); err != nil || r.Status != api.StatusOK {
		t.Errorf("got %+v, %v; want StatusOK", r, err)
	}
}

// A node of the lost cluster is still running. A new client uses the successor, whichever responds
// first.
func TestSuccessorAlongsideLostCluster(t *testing.T) {
	w := newWorld(t, 1)
	next := w.otherCluster(t)
	next.become("c2", false, "c1")
	for n := range uint64(10) {
		b, err := Open([]string{w.nodes[0].proxy.Address(), next.nodes[0].proxy.Address()}, patient)
		require.NoError(t, err)
		if r, err := b.Do(t.Context(), openCommand(n)); err != nil || r.Status != api.StatusOK {
			t.Errorf("got %+v, %v; want StatusOK", r, err)
		}
		b.Close()
	}
	if n := w.nodes[0].commands(); n != 0 {
		t.Errorf("%d commands were sent to the lost cluster", n)
	}
}

// cluster returns the cluster of the node that b is connected to; "" if there is none.
func (b *Backend) cluster() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.link == nil {
		return ""
	}
	return b.link.hello.Load().GetClusterId()
}

// A node that awaits its backup can respond before a node of a working cluster. The client chooses
// the working cluster.
func TestClusterBeforeOneThatAwaits(t *testing.T) {
	w := newWorld(t, 1)
	next := w.otherCluster(t)
	next.become("c2", true)
	for range 20 {
		b, err := Open([]string{next.nodes[0].proxy.Address(), w.nodes[0].proxy.Address()}, patient)
		require.NoError(t, err)
		require.NoError(t, b.Reach(t.Context()))
		require.Equal(t, "c1", b.cluster())
		b.Close()
	}
}

// Only a node that awaits its backup responds, so the client uses it until a working cluster is
// reachable.
func TestLeavesClusterThatAwaits(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	next := w.otherCluster(t)
	next.become("c2", true)
	w.nodes[0].proxy.SetDown(true)
	b, err := Open([]string{w.nodes[0].proxy.Address(), next.nodes[0].proxy.Address()}, Options{})
	require.NoError(t, err)
	defer b.Close()
	until(t, "the client uses the node that answers", func() bool { return b.cluster() == "c2" })
	events := w.user(b, 1).attach()
	w.nodes[0].proxy.SetDown(false)
	for range events { // the session has ended
	}
	if r, err := b.Do(t.Context(), openCommand(2)); err != nil || r.Status != api.StatusOK || b.cluster() != "c1" {
		t.Errorf("%+v, %v, in %s", r, err, b.cluster())
	}
}
