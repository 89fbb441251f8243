package access

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// A host gets one quota, whichever of its addresses it uses.
func TestIdentityOrAddress(t *testing.T) {
	a, err := Open(Options{})
	require.NoError(t, err)
	for from, want := range map[string]string{
		"10.1.2.3:4711":               "10.1.2.3",
		"[::ffff:10.1.2.3]:4711":      "10.1.2.3",
		"127.0.0.1:4711":              "127.0.0.1",
		"[::1]:4711":                  "127.0.0.1",
		"[2001:db8:1:2::3]:4711":      "2001:db8:1:2::/64",
		"[2001:db8:1:2:ffff::5]:4712": "2001:db8:1:2::/64",
		"[2001:db8:1:3::3]:4711":      "2001:db8:1:3::/64",
		"[fe80::1%lo]:4711":           "fe80::/64",
	} {
		host, err := net.ResolveTCPAddr("tcp", from)
		require.NoError(t, err)
		if got := a.Caller("test", host, nil).IdentityOrAddress(); got != want {
			t.Errorf("%s is %q, want %q", from, got, want)
		}
	}
	if got := a.Anonymous("test").IdentityOrAddress(); got == "" {
		t.Error("an unknown client has the identity of nodes and operators")
	}
}

// Anonymous clients get distinct numbers, just as their locks have distinct owners.
func TestNumber(t *testing.T) {
	a := openAuthorizer(t, "identities: []\nanyone: [{prefix: \"\", rights: [acquire]}]\n")
	from := func(address string) *Caller { return a.Caller("test", &net.TCPAddr{IP: net.ParseIP(address)}, nil) }
	if one, other := from("10.1.2.3").OwnerNumber(), from("10.1.2.4").OwnerNumber(); one == other ||
		one != from("10.1.2.3").OwnerNumber() {
		t.Errorf("two hosts have %d and %d", one, other)
	}
}
