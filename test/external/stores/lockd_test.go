//go:build external

package stores

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// A lockdStore is a lockd cluster with TLS and a policy.
type lockdStore struct {
	t                     *testing.T
	authority             *authority
	cluster               *servers.Cluster
	policyFile, tokenFile string
	token, next           string // the auth tokens in the policy; clients have the first
	pastLines             int    // of processes that have ended
}

func lockdSetup(nodes int) setup {
	return func(t *testing.T, a *authority) store { return startLockd(t, a, nodes) }
}

func startLockd(t *testing.T, a *authority, size int, flags ...string) *lockdStore {
	dir := t.TempDir()
	s := &lockdStore{
		t: t, authority: a, token: rand.Text(), next: rand.Text(),
		policyFile: filepath.Join(dir, "policy.yaml"), tokenFile: filepath.Join(dir, "token"),
	}
	writeFile(t, s.tokenFile, []byte(s.token))
	s.writePolicy()
	nodes := servers.NewCluster(t, size, flags...)
	for _, n := range nodes {
		f := a.files(n.ID)
		n.Args = append(n.Args, "--policy", s.policyFile, "--tls-ca", f.CA, "--tls-cert", f.Cert, "--tls-key", f.Key)
		n.Get = func(ctx context.Context, path string) ([]byte, error) { return s.get(ctx, n, path, s.token) }
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(nodes.Logs())
		}
	})
	s.cluster = servers.StartNodes(t, nodes).Cluster
	return s
}

func (s *lockdStore) writePolicy() {
	const policy = `identities: [{name: app, auth-tokens: ["%x", "%x"], rules: [{prefix: "", rights: [acquire]}]}]`
	current, next := sha256.Sum256([]byte(s.token)), sha256.Sum256([]byte(s.next))
	writeFile(s.t, s.policyFile, fmt.Appendf(nil, policy+"\n", current, next))
}

func (s *lockdStore) get(ctx context.Context, n *launcher.Node, path, token string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+n.Address+path, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	transport := &http.Transport{TLSClientConfig: s.authority.config(), DisableKeepAlives: true}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, errors.New(response.Status)
	}
	return io.ReadAll(response.Body)
}

func (s *lockdStore) url() string {
	query := url.Values{"ca": {s.authority.files("client").CA}, "auth-token-file": {s.tokenFile}}
	return "lockd://" + s.cluster.Nodes.Endpoints() + "?" + query.Encode()
}

// count relies on a restarted node counting its whole log again: these logs are too short for a
// snapshot.
func (s *lockdStore) count() counts {
	total := counts{nodeLines: s.pastLines}
	for _, n := range s.cluster.Nodes {
		sum := metrics(s.t, n)
		total[entries] = max(total[entries], sum("lockd_applied_index"))
		total[commands] = max(total[commands], sum("lockd_commands_total"))
		total[nodeLines] += lines(n.Latest().Output())
	}
	return total
}

// expire rotates the auth token, which has no lifetime of its own.
func (s *lockdStore) expire() {
	s.token, s.next = s.next, rand.Text()
	writeFile(s.t, s.tokenFile, []byte(s.token))
	s.writePolicy()
	for _, n := range s.cluster.Nodes {
		kit.WaitFor(s.t, n.ID+" has the new policy", func() bool {
			time.Sleep(100 * time.Millisecond) // each poll costs a handshake
			_, err := s.get(s.t.Context(), n, "/v1/status", s.next)
			return err == nil
		})
	}
}

func (s *lockdStore) restart(signal os.Signal) {
	for _, n := range s.cluster.Nodes {
		old := n.Latest()
		restartNode(s.t, s.cluster, n, signal)
		s.pastLines += lines(old.Output())
	}
}

func (s *lockdStore) reload(change func()) {
	reloads := func(n *launcher.Node) int { return strings.Count(n.Latest().Output(), "loaded changed files") }
	before := make(map[*launcher.Node]int)
	for _, n := range s.cluster.Nodes {
		before[n] = reloads(n)
	}
	change()
	for n, count := range before {
		kit.WaitFor(s.t, n.ID+" has the new files", func() bool { return reloads(n) > count })
	}
}

// A mirrorStore is a lockd cluster and the Redis server of its mirror. Everything happens to both.
type mirrorStore struct {
	*lockdStore
	redis *redisStore
}

func mirrorSetup(nodes int, flags ...string) setup {
	return func(t *testing.T, a *authority) store {
		redis := startRedis(t, a, redisProgram, "")
		return mirrorStore{startLockd(t, a, nodes, append([]string{"--mirror", redis.url()}, flags...)...), redis}
	}
}

func (s mirrorStore) count() counts { return s.lockdStore.count().add(s.redis.count()) }

func (s mirrorStore) expire() {
	s.redis.expire()
	s.lockdStore.expire()
}

// restart ends with Redis, so that whatever its restart does to a mirror is still there afterwards.
func (s mirrorStore) restart(signal os.Signal) {
	s.lockdStore.restart(signal)
	s.redis.restart(signal)
}

func (s mirrorStore) reload(change func()) { s.redis.reload(func() { s.lockdStore.reload(change) }) }

// checkMirrored checks that Redis shows a held lock as the flags demand.
func (s mirrorStore) checkMirrored(g *lockapi.Grant) {
	ctx, client := s.t.Context(), s.redis.servers[0].Client
	if prefix := s.cluster.Nodes[0].Flag("--publish"); prefix == "*" || strings.HasPrefix(g.Name, prefix) {
		kit.WaitFor(s.t, g.Name+" is published", func() bool {
			return !g.Valid() || client.HGet(ctx, "lockd:held:"+g.Name, "token").Val() == g.Token.String()
		})
	}
}
