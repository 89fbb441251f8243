package certs_test

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
)

func keyOf(letter string) []byte { return []byte(strings.Repeat(letter, certs.FleetKeySizeMin)) }

func nodeOf(t *testing.T, f certs.Fleet) *certs.Credentials {
	t.Helper()
	c, err := f.Node("n1")
	require.NoError(t, err)
	return c
}

func clientOf(t *testing.T, f certs.Fleet) *certs.Credentials {
	t.Helper()
	c, err := f.Client("lockd:node:n1")
	require.NoError(t, err)
	return c
}

func accepting(node *certs.Credentials) *tls.Config {
	return &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		return node.Accept(hello), nil
	}}
}

// Each side checks the other by itself, so the peers here verify nothing.
func TestFleetRoles(t *testing.T) {
	f := certs.Fleet{Name: "prod", Key: keyOf("a")}
	node, client := nodeOf(t, f), clientOf(t, f)
	const unknown = "unknown authority"
	for who, c := range map[string]struct {
		*certs.Credentials
		asNode, asClient, asServer string // the error, or ""
	}{
		"a node":            {Credentials: nodeOf(t, f)},
		"a final newline":   {Credentials: nodeOf(t, certs.Fleet{Name: "prod", Key: append(keyOf("a"), "\r\n"...)})},
		"a client":          {clientOf(t, f), "not for a node", "", "incompatible key usage"},
		"another key":       {nodeOf(t, certs.Fleet{Name: "prod", Key: keyOf("b")}), unknown, unknown, unknown},
		"a longer key":      {nodeOf(t, certs.Fleet{Name: "prod", Key: append(keyOf("a"), 'a')}), unknown, unknown, unknown},
		"another name":      {nodeOf(t, certs.Fleet{Name: "staging", Key: keyOf("a")}), unknown, unknown, unknown},
		"a secondary trust": {nodeOf(t, certs.Fleet{"prod", keyOf("b"), [][]byte{f.Key}}), unknown, unknown, unknown},
	} {
		pretend := func(protocols ...string) *tls.Config {
			return &tls.Config{
				Certificates: []tls.Certificate{*c.Certificate()}, GetClientCertificate: c.Present,
				InsecureSkipVerify: true, NextProtos: protocols,
			}
		}
		for what, is := range map[string]struct {
			server, client *tls.Config
			wrong          string
		}{
			"dials as a node":         {accepting(node), pretend(pki.ProtocolNode), c.asNode},
			"dials as a client":       {accepting(node), pretend(), c.asClient},
			"serves a node":           {pretend(pki.ProtocolNode), node.CallNode(), c.asServer},
			"serves a client by name": {pretend(), client.Call("any.example"), c.asServer},
			"serves a client by IP":   {pretend(), client.Call("192.0.2.1"), c.asServer},
		} {
			_, wrong := handshake(t, is.server, is.client)
			if (wrong == "") != (is.wrong == "") || !strings.Contains(wrong, is.wrong) {
				t.Errorf("%s %s: %q, not %q", who, what, wrong, is.wrong)
			}
		}
	}
}

// Two versions of lockd must derive the same CA. The fingerprint was computed independently.
func TestFleetCAIsFrozen(t *testing.T) {
	got := nodeOf(t, certs.Fleet{Name: "prod", Key: keyOf("a")}).Certificate().Leaf.Issuer.String()
	require.Equal(t, "SERIALNUMBER=296ee41e84adba51,CN=lockd fleet CA", got)
}

func TestFleetIgnoresTheClock(t *testing.T) {
	f := certs.Fleet{Key: keyOf("a")}
	node, client := nodeOf(t, f), clientOf(t, f)
	for _, year := range []int{1969, 2038, 3000} {
		now := time.Date(year, 6, 1, 0, 0, 0, 0, time.UTC)
		server := node.AcceptClients()
		server.Time = func() time.Time { return now }
		if _, wrong := handshake(t, server, client.Call("n1")); wrong != "" {
			t.Errorf("in %d: %s", year, wrong)
		}
		own := node.Certificate().Leaf
		require.Less(t, own.NotBefore, now, fmt.Sprint("invalid in ", year))
		require.Greater(t, node.Until(), now, fmt.Sprint("invalid in ", year))
		warning, _ := node.Expiring(now)
		require.Empty(t, warning)
	}
	require.NoError(t, node.Failure())
	node.Close()
}

func TestFleetValidation(t *testing.T) {
	short := []byte(" " + strings.Repeat("s", certs.FleetKeySizeMin-1) + "\n")
	for want, f := range map[string]certs.Fleet{
		"key has 0 bytes":          {},
		"key has 31 bytes":         {Key: short},
		"other key 2 has 31 bytes": {Key: keyOf("s"), OtherKeys: [][]byte{keyOf("s"), short}},
	} {
		_, node := f.Node("n1")
		_, client := f.Client("me")
		for _, err := range []error{f.Validate(), node, client} {
			text := fmt.Sprint(err)
			require.Contains(t, text, want)
			require.NotContains(t, text, "sss")
		}
	}
	f := certs.Fleet{Key: keyOf("a")}
	_, err := f.Node("")
	require.Error(t, err, "a node without an ID got a certificate")
	_, err = f.Client("")
	require.Error(t, err, "a client without a name got a certificate")
}

func TestFleetPrintsNoKey(t *testing.T) {
	f := certs.Fleet{Name: "prod", Key: keyOf("s"), OtherKeys: [][]byte{keyOf("s")}}
	var out bytes.Buffer
	for _, v := range []any{f, &f, []certs.Fleet{f}, struct{ Fleet certs.Fleet }{f}} {
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d"} {
			fmt.Fprintf(&out, verb, v)
		}
		slog.New(slog.NewTextHandler(&out, nil)).Info("", "fleet", v)
		slog.New(slog.NewJSONHandler(&out, nil)).Info("", "fleet", v)
		require.NoError(t, json.NewEncoder(&out).Encode(v))
	}
	for _, form := range []string{"sss", "115 115", "0x73", "737373737373", "c3Nz"} {
		require.NotContains(t, out.String(), form)
	}
}
