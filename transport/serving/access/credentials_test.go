package access

import (
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/peer"

	"github.com/lockd-io/lockd/fsm/api"
)

func TestEveryKindOfCertificateNameIdentifies(t *testing.T) {
	a := openAuthorizer(t, `identities:
- {name: app, certificates: [a@example.com, 10.0.0.7, "spiffe://example/app"]}
- {name: later, certificates: [later@example.com]}
`)
	for i, c := range []*x509.Certificate{
		{EmailAddresses: []string{"a@example.com", "later@example.com"}},
		{IPAddresses: []net.IP{net.IPv4(10, 0, 0, 7)}},
		{URIs: []*url.URL{{Scheme: "spiffe", Host: "example", Path: "/app"}}},
	} {
		require.Equal(t, "app", a.Caller("test", nil, fakeConn{c}).Identity(), fmt.Sprint("certificate ", i))
	}
}

func TestCredentialsWithoutAPolicy(t *testing.T) {
	a := openAuthorizer(t, "")
	require.False(t, a.Anonymous("test").Known(), "a client without credentials has rights")
	long := fakeConn{&x509.Certificate{DNSNames: []string{strings.Repeat("a", api.IdentitySizeMax+1)}}}
	require.Len(t, a.Caller("", nil, long).IdentityOrAddress(), api.IdentitySizeMax, "the name is not truncated")
}

func TestImpliedRights(t *testing.T) {
	for right, want := range map[string]Rights{"acquire": Read, "release": Read, "script": Script} {
		who := openAuthorizer(t, "identities: []\nanyone: [{prefix: x, rights: ["+right+"]}]\n").Anonymous("test")
		require.True(t, who.May(want, "x"), right+" lacks "+want.String())
	}
}

func (fakeConn) AuthType() string { return "tls" }

// The log of an earlier process is kept, and each line says who did what, from where and when.
func TestAuditLinesAreComplete(t *testing.T) {
	a := openAuthorizer(t, sample)
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "audit")
		require.NoError(t, os.WriteFile(file, []byte("{}\n"), 0o600))
		var err error
		a.audit, err = OpenAudit(file, nil, slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		who := a.CallerOf(peer.NewContext(t.Context(), &peer.Peer{
			Addr:     &net.TCPAddr{IP: net.IPv4(10, 0, 0, 7), Port: 1},
			AuthInfo: fakeConn{&x509.Certificate{DNSNames: []string{"app.example"}}},
		}))
		want := []auditLine{{}}
		expect := func(action, name, outcome, reason string) {
			want = append(want, auditLine{time.Now(), "app", "10.0.0.7:1", "gRPC", action, []string{name}, outcome, reason})
		}
		for _, action := range []string{"POST /v1/locks/{name}/revoke", "POST /v1/locks/{name}/ask"} {
			done, err := who.Begin(action, "app/x")
			require.NoError(t, err)
			done("effect", nil)
			expect(action, "app/x", "done", "effect")
			done("effect", errors.New("no leader"))
			expect(action, "app/x", "failed", "no leader")
		}
		expect("login", "x", "denied", who.CheckAs("login", "acquire", "x").Error())
		expect("acquire", "all names", "denied", who.CheckPrefix("acquire", "").Error())
		a.audit.Close()
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		if diff := cmp.Diff(want, auditLines(t, text)); diff != "" {
			t.Errorf("want no difference, got:\n%s", diff)
		}
	})
}
