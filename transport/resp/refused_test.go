package resp

import (
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A connection beyond its address's quota gets an error that names the quota. It can still log in
// as an identity with its own quota.
func TestTooManyConnections(t *testing.T) {
	b := newBackend(t)
	port, err := transport.Listen("127.0.0.1:0", transport.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = port.Close() })
	port.Usage().WithLimit(usage.Connections, 4) // two of them for the first identity
	authorizer := accesstest.Open(t, "identities: [{name: alice, auth-tokens: ["+access.HashAuthToken("alice")+
		"], rules: [{prefix: '', rights: [acquire]}]}]\nanyone: [{prefix: '', rights: [acquire]}]\n")
	s, _ := serveWith(t, b, service.Options{Authorizer: authorizer, Usage: port.Usage()}, options{})
	go func(l net.Listener) { _ = s.Serve(l) }(port.Listener(transport.RESP))
	for range 2 {
		if got := dial(t, port.Addr().String()).ask("PING"); got != "+PONG" {
			t.Fatalf("got %v; want %v", got, "+PONG")
		}
	}
	refused := dial(t, port.Addr().String())
	if got := refused.ask("PING"); !strings.HasPrefix(got, "-ERR max number of clients reached: ") ||
		!strings.Contains(got, "connections at this node: 127.0.0.1 has reached its quota, 2") {
		t.Errorf("got %v; want an error that names the address's quota", got)
	}
	if got := refused.ask("PING"); got == "+PONG" {
		t.Errorf("it was not closed: %s", got)
	}
	known := dial(t, port.Addr().String())
	if got := known.ask("AUTH alice") + known.ask("PING"); got != "+OK+PONG" {
		t.Errorf("another identity at the same address: %s", got)
	}
}
