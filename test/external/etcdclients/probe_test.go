//go:build external

package etcdclients

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// probeTimeout bounds one trial. The longest ones wait for etcd's 7 s timeouts and for leases.
const probeTimeout = 60 * time.Second

// A probe lets a trial query a server with raw gRPC, the Go client or JSON, and records the
// responses.
type probe struct {
	pb.KVClient
	pb.LeaseClient
	pb.WatchClient
	client  *clientv3.Client
	t       *testing.T
	ctx     context.Context
	cluster *servers.Cluster
	address string
	prefix  string // of all the trial's keys
	base    int64  // revision at its start
	said    []string
	leases  []clientv3.LeaseID
	watches chan struct{} // one element per watch that the Go client starts
}

// newProbe returns a probe for one node; the Go client also knows the others. Each trial has its
// own keys, which are deleted afterwards.
func newProbe(t *testing.T, c *servers.Cluster, n *launcher.Node, prefix string, others ...string) *probe {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), probeTimeout)
	t.Cleanup(cancel)
	conn, err := grpc.NewClient(n.Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	p := &probe{KVClient: pb.NewKVClient(conn), LeaseClient: pb.NewLeaseClient(conn), WatchClient: pb.NewWatchClient(conn),
		client: connect(t, append(others, n.Address)...), t: t, ctx: ctx, cluster: c, address: n.Address, prefix: prefix,
		watches: make(chan struct{}, 10)}
	t.Cleanup(func() { _, _ = conn.Close(), p.client.Close() })
	p.client.Watcher = watcher{p.client.Watcher, p.watches}
	return p
}

// begin records the base for the revisions in responses.
func (p *probe) begin(when phase) {
	if when == alone {
		return // its revision is unavailable
	}
	r, err := p.Range(p.ctx, &pb.RangeRequest{Key: p.k("")})
	p.check(err)
	p.base = r.Header.Revision
}

// jumped reports whether the result has revisions, and the token floor has risen since begin.
func (p *probe) jumped() bool {
	if !slices.ContainsFunc(p.said, revisions.MatchString) {
		return false
	}
	r, err := p.Range(p.ctx, &pb.RangeRequest{Key: p.k("")})
	p.check(err)
	return r.Header.Revision-p.base > 1_000_000
}

// end removes the trial's leftovers.
func (p *probe) end(when phase) {
	if when == alone {
		return
	}
	for _, id := range p.leases {
		_, _ = p.LeaseRevoke(p.ctx, &pb.LeaseRevokeRequest{ID: int64(id)}) // it might have expired
	}
	_, _ = p.DeleteRange(p.ctx, &pb.DeleteRangeRequest{Key: p.k(""), RangeEnd: p.afterAll()})
}

// check fails the test on an error that is not part of the trial's result.
func (p *probe) check(err error) {
	p.t.Helper()
	require.NoError(p.t, err)
}

// say appends to the trial's result. It accepts all of a call's return values.
func (p *probe) say(what ...any) {
	var words []string
	for _, w := range what {
		if text := render(w); text != "" {
			words = append(words, text)
		}
	}
	p.said = append(p.said, strings.Join(words, " "))
}

// farAhead is more revisions than the token floor skips in a day.
const farAhead = 1 << 40

// A revision is printed as its rank within the result, where r0 is the revision at the start of the
// trial. This hides gaps between revisions.
type revision int64

func (r revision) String() string { return fmt.Sprintf("«%d»", int64(r)) }

var revisions = regexp.MustCompile("«(-?[0-9]+)»")

// answer returns the trial's result, without the details that vary between runs.
func (p *probe) answer() string {
	text := strings.ReplaceAll(strings.Join(p.said, "; "), p.prefix, "")
	all := []int64{p.base}
	for _, found := range revisions.FindAllStringSubmatch(text, -1) {
		r, _ := strconv.ParseInt(found[1], 10, 64)
		all = append(all, r)
	}
	slices.SortFunc(all, cmp.Compare)
	all = slices.Compact(all)
	first := slices.Index(all, p.base)
	text = revisions.ReplaceAllStringFunc(text, func(found string) string {
		r, _ := strconv.ParseInt(strings.Trim(found, "«»"), 10, 64)
		return fmt.Sprintf("r%d", slices.Index(all, r)-first)
	})
	return p.nameLeases(text)
}

// nameLeases replaces the trial's lease IDs with LEASE1 and so on, in key suffixes and in JSON.
func (p *probe) nameLeases(text string) string {
	for i, id := range p.leases {
		in := regexp.MustCompile(fmt.Sprintf(`(/)%x\b|("(?:lease|ID)":")%d\b`, int64(id), int64(id)))
		text = in.ReplaceAllString(text, fmt.Sprintf("${1}${2}LEASE%d", i+1))
	}
	return text
}

// k returns one of the trial's keys.
func (p *probe) k(name string) []byte { return []byte(p.prefix + name) }

// afterAll returns the range end for all of the trial's keys. Its prefix ends in "/".
func (p *probe) afterAll() []byte { return []byte(strings.TrimSuffix(p.prefix, "/") + "0") }

// put sets the keys to v in order, and returns the last revision.
func (p *probe) put(names ...string) (at int64) {
	p.t.Helper()
	for _, name := range names {
		r, err := p.Put(p.ctx, &pb.PutRequest{Key: p.k(name), Value: []byte("v")})
		p.check(err)
		at = r.Header.Revision
	}
	return at
}

// remove deletes a key and returns the revision.
func (p *probe) remove(name string) int64 {
	p.t.Helper()
	r, err := p.DeleteRange(p.ctx, &pb.DeleteRangeRequest{Key: p.k(name)})
	p.check(err)
	return r.Header.Revision
}

// keys records all of the trial's keys.
func (p *probe) keys() {
	p.say(p.Range(p.ctx, &pb.RangeRequest{Key: p.k(""), RangeEnd: p.afterAll()}))
}

// lease grants a lease with a TTL in seconds, which is revoked when the trial ends.
func (p *probe) lease(seconds int64) int64 {
	p.t.Helper()
	r, err := p.LeaseGrant(p.ctx, &pb.LeaseGrantRequest{TTL: seconds})
	p.check(err)
	p.leases = append(p.leases, clientv3.LeaseID(r.ID))
	return r.ID
}

// putWith sets a key that is attached to a lease.
func (p *probe) putWith(lease int64, name string) int64 {
	p.t.Helper()
	r, err := p.Put(p.ctx, &pb.PutRequest{Key: p.k(name), Value: []byte("v"), Lease: lease})
	p.check(err)
	return r.Header.Revision
}

// A pending is a call that was started and might be blocked.
type pending struct {
	p    *probe
	name string
	done chan error
}

func (p *probe) start(name string, call func() error) *pending {
	c := &pending{p, name, make(chan error, 1)}
	go func() { c.done <- call() }()
	return c
}

// still records whether the call is still blocked.
func (c *pending) still() {
	select {
	case err := <-c.done:
		c.done <- err
		c.p.say(c.name, "has not waited", err)
	default:
		c.p.say(c.name, "waits")
	}
}

// end waits for the call to return and records its result.
func (c *pending) end() {
	c.p.t.Helper()
	select {
	case err := <-c.done:
		c.p.say(c.name, "is done", err)
	case <-c.p.ctx.Done():
		c.p.t.Fatalf("%s still waits, after: %s", c.name, c.p.answer())
	}
}

// queued waits until the trial has that many keys.
func (p *probe) queued(n int64) {
	p.t.Helper()
	kit.WaitFor(p.t, fmt.Sprint(n, " keys"), func() bool {
		r, err := p.Range(p.ctx, &pb.RangeRequest{Key: p.k(""), RangeEnd: p.afterAll(), CountOnly: true})
		p.check(err)
		return r.Count == n
	})
}

// A watcher signals when the client starts a watch. Until then, a waiting lock call does not know
// that it is queued, and would leave its key behind if it were canceled.
type watcher struct {
	clientv3.Watcher
	began chan<- struct{}
}

func (w watcher) Watch(ctx context.Context, key string, options ...clientv3.OpOption) clientv3.WatchChan {
	w.began <- struct{}{}
	return w.Watcher.Watch(ctx, key, options...)
}

// watched waits until the Go client starts a watch.
func (p *probe) watched() {
	p.t.Helper()
	select {
	case <-p.watches:
	case <-p.ctx.Done():
		p.t.Fatal("the client does not watch")
	}
}

// revoke revokes a lease.
func (p *probe) revoke(id clientv3.LeaseID) {
	p.t.Helper()
	_, err := p.LeaseRevoke(p.ctx, &pb.LeaseRevokeRequest{ID: int64(id)})
	p.check(err)
}

// session starts a session of the Go concurrency package.
func (p *probe) session(seconds int) *concurrency.Session {
	p.t.Helper()
	s, err := concurrency.NewSession(p.client, concurrency.WithTTL(seconds))
	p.check(err)
	p.t.Cleanup(s.Orphan)
	p.leases = append(p.leases, s.Lease())
	return s
}
