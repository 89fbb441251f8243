//go:build external

package etcd_test

import (
	"context"
	"crypto/tls"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// etcd does not ask a client with a certificate to log in: it takes the common name for the user.
func TestAuthEnabledUnderClientWithCertificate(t *testing.T) {
	cert, key := storetest.Certificate(t)
	pair, err := tls.LoadX509KeyPair(cert, key)
	require.NoError(t, err)
	trusted := &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true}
	s := launch(t, 1, "https", clientv3.Config{TLS: trusted},
		"--cert-file", cert, "--key-file", key, "--trusted-ca-file", cert, "--client-cert-auth", "--bcrypt-cost", "4")
	ctx := storetest.Context(t)
	c := storetest.User(t, "etcds://root:secret@"+s.members[0].address+"?ca="+cert+"&cert="+cert+"&key="+key, patient)
	g := storetest.Hold(t, c.Mutex("x"))
	s.must(s.client.UserAdd(ctx, "root", "secret"))
	s.must(s.client.UserGrantRole(ctx, "root", "root"))
	s.must(s.client.AuthEnable(ctx))
	require.NoError(t, g.Release(ctx))
}

// A client keeps trying to open its session, so each attempt must clean up.
func TestRefusedSessionLeavesNoLease(t *testing.T) {
	s, url := startWithPassword(t)
	ctx := storetest.Context(t)
	open := api.Command{Op: api.OpOpen, Nonce: backend.NewNonce(), TTL: api.Duration(patient.TTL)}
	_, err := storetest.Open(t, url+"?prefix=zone/").Do(ctx, open)
	require.ErrorContains(t, err, "permission denied")
	kit.WaitFor(t, "the revocation", func() bool { return s.received("LeaseRevoke") > 0 })
}

// A learner serves nothing until it is promoted, which is no fault of the client's.
func TestLearnerIsUnavailable(t *testing.T) {
	s, ctx := startServers(t, 1), storetest.Context(t)
	address, peers := porttest.Address(t), "http://"+porttest.Address(t)
	s.must(s.client.MemberAddAsLearner(ctx, []string{peers}))
	learner := &member{name: "learner", arguments: []string{
		"--name", "learner", "--data-dir", t.TempDir(), "--initial-cluster-state", "existing",
		"--listen-client-urls", "http://" + address, "--advertise-client-urls", "http://" + address,
		"--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers,
		"--initial-cluster", "learner=" + peers + ",m0=" + s.members[0].peers,
	}}
	learner.start(t)
	t.Cleanup(learner.kill)
	b := storetest.Open(t, "etcd://"+address)
	var err error
	kit.WaitFor(t, "the learner's response", func() bool {
		short, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err = b.Inspect(short, backend.Query{Name: "x"})
		return err != nil && strings.Contains(err.Error(), "learner")
	})
	require.ErrorIs(t, err, lockapi.ErrUnavailable)
	require.NotContains(t, err.Error(), "credentials")
}

// A watch cannot resume from a compacted revision. Its waiter must neither fail nor go ahead.
func TestRestartAfterCompaction(t *testing.T) {
	s, ctx := startServers(t, 1), storetest.Context(t)
	held := storetest.Hold(t, storetest.User(t, s.url(), patient).Mutex("x"))
	waiting := storetest.Queue(t, storetest.User(t, s.url(), patient).Mutex("x"))
	kit.WaitFor(t, "both to watch", func() bool { return s.received("Watch") >= 2 })
	s.must(s.client.Put(ctx, "other", ""))
	last, err := s.client.Delete(ctx, "other")
	require.NoError(t, err)
	s.must(s.client.Compact(ctx, last.Header.Revision, clientv3.WithCompactPhysical()))
	s.members[0].kill()
	s.members[0].start(t)
	s.must(s.client.MemberList(ctx))
	kit.WaitFor(t, "a read for each session and the waiter", func() bool { return s.received("Range") >= 3 })
	require.NoError(t, held.Release(ctx))
	storetest.Granted(t, waiting)
}

// While a signing key is replaced, each member refuses the other's tokens.
func TestTokenUnknownToAnotherMember(t *testing.T) {
	signer := func() string {
		_, key := storetest.Certificate(t)
		return "--auth-token=jwt,sign-method=HS256,priv-key=" + key
	}
	s, ctx := launch(t, 2, "http", clientv3.Config{}, "--bcrypt-cost", "4", signer()), storetest.Context(t)
	s.must(s.client.UserAdd(ctx, "root", "secret"))
	s.must(s.client.UserGrantRole(ctx, "root", "root"))
	s.must(s.client.AuthEnable(ctx))
	m := s.members[1]
	m.kill()
	m.arguments = append(m.arguments, signer())
	m.start(t)
	url := strings.Replace(s.url(), "//", "//root:secret@", 1)
	clients := []*lockapi.Client{storetest.User(t, url, patient), storetest.User(t, url, patient)}
	held := storetest.Hold(t, clients[1].Mutex("x"))
	for i := range 6 {
		waiting := storetest.Queue(t, clients[i%2].Mutex("x"))
		require.NoError(t, held.Release(ctx))
		held = storetest.Granted(t, waiting)
	}
}
