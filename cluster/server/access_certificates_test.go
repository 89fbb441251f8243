package server

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/etcd"
	"github.com/lockd-io/lockd/transport/resp"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// The rows of the table in testdata/certificate-rights.md that are not in access.Needs.
const (
	actionStream = "open a session on the WebSocket"
	actionJoin   = "connect as a node"
)

func startWithKey(t *testing.T, policyFile string) *Server {
	t.Helper()
	f := fleetOf("a")
	s := start(t, Config{
		Key: f.Key, Name: f.Name, PolicyFile: policyFile,
		Protocols: []Protocol{resp.Protocol{Scripts: true}, etcd.Protocol{}},
	})
	require.NoError(t, s.node.WaitHealthy(t.Context()))
	return s
}

// reachAs returns the way to a node for an ordinary TLS client with files from "lockd cert client".
func reachAs(t *testing.T, node *Server, name, rights string) *policyServer {
	t.Helper()
	f := fleetOf("a")
	issuers, err := pki.FleetCAs(f.Name, f.Key)
	require.NoError(t, err)
	issued, trusted, err := pki.FleetClient(issuers, name, rights, pki.Days(1))
	require.NoError(t, err)
	pair, err := tls.X509KeyPair(issued.Cert, issued.Key)
	require.NoError(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(trusted)
	return reach(t, node, &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}})
}

// TestCertificateRights tries every action with every certificate, over the action's protocol. A
// policy and an auth token that allow everything make no difference.
//
//fault:certificate-limits-are-ignored
//fault:unknown-rights-allow-all
func TestCertificateRights(t *testing.T) {
	t.Parallel()
	generous := writePolicy(t, fmt.Sprintf(`identities:
- {name: rival, certificates: [rival], auth-tokens: [%s], rules: &all [{prefix: "", rights: [acquire, release, admin]}]}
- {name: worker, certificates: [worker], auth-tokens: [%s], rules: *all}
`, access.HashAuthToken("all"), access.HashAuthToken("worker")))
	for _, c := range []struct{ name, policy, token string }{
		{"no policy", "", ""}, {"policy", generous, ""}, {"policy and auth token", generous, "worker"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			node := startWithKey(t, c.policy)
			rival := reachAs(t, node, "rival", pki.RightsAll)
			allowed := make(map[string]map[string]bool)
			for _, holder := range append(rightsClients()[:3], rightsClient{name: "unheard-of"}) {
				holder.all = true
				s := reachAs(t, node, "worker", holder.name)
				s.rival = rival
				allowed[holder.name] = s.tryAll(t, holder, c.token)
			}
			checkDocumentedRights(t, allowed)
		})
	}
}

// tryAll checks that a client may do exactly what its rights allow, and returns what it may do.
func (s *policyServer) tryAll(t *testing.T, c rightsClient, token string) map[string]bool {
	allowed := map[string]bool{actionStream: s.opensSession(t, token), actionJoin: s.connectsAsNode(t)}
	assert.Equal(t, c.rights&access.Acquire != 0, allowed[actionStream], "%s: %s", c.name, actionStream)
	assert.False(t, allowed[actionJoin], "%s: %s", c.name, actionJoin)
	for _, n := range access.Needs() {
		token := token
		switch {
		case n.Action == "login" && token == "":
			continue
		case n.Protocol == "Redis" && c.rights == 0:
			token = "" // it cannot log in
		}
		name := strings.ReplaceAll(strings.Trim(n.Action, "/"), "/", ".") + c.name // free
		refusal := s.try(t, &n, token, name)
		if endsOwn(n.Action) { // see TestRights
			n.Rights, n.Scope = access.Acquire, access.Named
		}
		allowed[n.Action] = refusal == ""
		assert.Equal(t, c.may(&n, name), refusal == "", "%s: %s: the response is %q", c.name, n.Action, refusal)
	}
	return allowed
}

func (s *policyServer) opensSession(t *testing.T, token string) bool {
	ws, _, err := websocket.Dial(t.Context(), "ws://"+s.address()+"/v1/stream",
		&websocket.DialOptions{HTTPClient: s.web, HTTPHeader: http.Header{"Authorization": {token}}})
	if err != nil {
		require.ErrorContains(t, err, "403")
		return false
	}
	stream := websocket.NetConn(t.Context(), ws, websocket.MessageText)
	defer ws.CloseNow()
	open := map[string]any{"op": "open", "secret": strings.Repeat("ab", 32), "ttl_ms": 600000}
	require.NoError(t, json.NewEncoder(stream).Encode(open))
	var first struct{ Event, Status string }
	require.NoError(t, json.NewDecoder(stream).Decode(&first))
	require.True(t, first.Event == "opened" || first.Status == "forbidden", "got %+v", first)
	return first.Event == "opened"
}

// connectsAsNode claims the certificate's name as a node ID, with and without a node's ALPN.
func (s *policyServer) connectsAsNode(t *testing.T) bool {
	own := s.tls.Clone()
	own.InsecureSkipVerify = true
	intruder := policyServer{Server: s.Server, tls: own}
	for _, protocols := range [][]string{{pki.ProtocolNode}, {pki.ProtocolGRPC}, nil} {
		nc, err := intruder.dial(t.Context(), protocols...)
		require.NoError(t, err)
		key := transport.NewKey([]byte(fleetClusterKey))
		_, err = transport.Connect(t.Context(), nc, transport.KindControl, transport.Identity{ID: "worker"}, key, nil)
		_ = nc.Close()
		if err == nil {
			return true
		}
	}
	return false
}

// checkDocumentedRights compares the table with what the node did. It must list every operator
// action.
func checkDocumentedRights(t *testing.T, allowed map[string]map[string]bool) {
	listed := make(map[string]bool)
	for _, row := range markdown.Read(t, "testdata/certificate-rights.md").Rows("over", "request") {
		for action := range strings.SplitSeq(strings.ReplaceAll(row[1], "`", ""), ", ") {
			listed[action] = true
			for i, rights := range []string{pki.RightsRead, pki.RightsAcquire, pki.RightsAll} {
				may, tried := allowed[rights][action]
				require.True(t, tried, "%q is not an action", action)
				assert.Equal(t, map[bool]string{true: "yes", false: "no"}[may], row[2+i], "%s with %s", action, rights)
			}
		}
	}
	for _, n := range access.Needs() {
		assert.True(t, listed[n.Action] || !n.Act, "%s is not in the table", n.Action)
	}
}

// Without a policy, a lock is still safe from a limited client that knows all that a reader can.
//
//fault:limited-client-owns-all
//fault:reader-owns-its-namesakes-locks
func TestLimitedClientEndsOnlyItsOwnLocks(t *testing.T) {
	t.Parallel()
	node := startWithKey(t, "")
	for _, rights := range []string{pki.RightsAcquire, pki.RightsAll} {
		holder := reachAs(t, node, "holder", rights)
		others := []*policyServer{reachAs(t, node, "other", pki.RightsAcquire), reachAs(t, node, "holder", pki.RightsRead)}
		terraform := func(s *policyServer, method string) string {
			return s.request(t, &access.Need{Action: method + " /v1/terraform/{name}"}, "", "state-"+rights)
		}
		revoke := func(s *policyServer, lease int64) error {
			_, err := pb.NewLeaseClient(s.conn).LeaseRevoke(with(t, ""), &pb.LeaseRevokeRequest{ID: lease})
			return err
		}
		hold, key := "/v1/locks/hold-"+rights, "key-"+rights
		require.Empty(t, terraform(holder, "LOCK"))
		holder.post(t, "", hold+"/hold", "", `{"hold_key":"anna's"}`, http.StatusOK)
		require.Equal(t, "+OK\r\n", holder.redisCommand(t, "", "SET", key, "value", "NX"))
		lease := holder.lease(t, "etcd-"+rights+"/")

		for _, other := range others {
			assert.Contains(t, terraform(other, "UNLOCK"), "its certificate does not allow")
			other.post(t, "", hold+"/free", "", `{"force":true}`, http.StatusForbidden)
			assert.Contains(t, other.redisCommand(t, "", "DELIFEQ", key, "value"), "-NOPERM")
			assert.ErrorIs(t, revoke(other, lease), rpctypes.ErrGRPCLeaseNotFound)
		}

		assert.Empty(t, terraform(holder, "UNLOCK"))
		holder.post(t, "", hold+"/free", "", `{"hold_key":"anna's"}`, http.StatusOK)
		assert.Equal(t, ":1\r\n", holder.redisCommand(t, "", "DELIFEQ", key, "value"))
		assert.NoError(t, revoke(holder, lease))
	}
}

func TestReaderCannotUseItsNamesakesSession(t *testing.T) {
	t.Parallel()
	node := startWithKey(t, "")
	worker, reader := reachAs(t, node, "worker", pki.RightsAcquire), reachAs(t, node, "worker", pki.RightsRead)
	opened := worker.post(t, "", "/v1/sessions", "", `{"ttl_ms":600000}`, http.StatusOK)
	renew, secret := "/v1/sessions/"+opened["session"].(string)+"/renew", opened["secret"].(string)

	reader.post(t, "", renew, secret, "{}", http.StatusNotFound)
	worker.post(t, "", renew, secret, "{}", http.StatusOK)
}
