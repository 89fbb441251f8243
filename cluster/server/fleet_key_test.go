package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/mirror"
)

// fleetOf returns a fleet whose keys repeat the given letters. The first one issues.
func fleetOf(key string, others ...string) certs.Fleet {
	f := certs.Fleet{Name: "prod", Key: []byte(strings.Repeat(key, 32))}
	for _, other := range others {
		f.OtherKeys = append(f.OtherKeys, []byte(strings.Repeat(other, 32)))
	}
	return f
}

func clientOptions(t *testing.T, f certs.Fleet) remote.Options {
	t.Helper()
	own, err := f.Client("me")
	require.NoError(t, err)
	return remote.Options{Credentials: own, Spread: true}
}

// startInFleet serves a cluster of one node until the test ends.
func startInFleet(t *testing.T, f certs.Fleet) *Server {
	t.Helper()
	s := start(t, Config{Key: f.Key, OtherKeys: f.OtherKeys, Name: f.Name})
	require.NoError(t, s.Node().WaitHealthy(t.Context()))
	return s
}

func lockThrough(t *testing.T, endpoint string, o remote.Options) {
	t.Helper()
	b, err := remote.Open([]string{endpoint}, o)
	require.NoError(t, err)
	defer b.Close()
	client, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	grant, err := client.Mutex("a").Acquire(t.Context())
	require.NoError(t, err)
	require.NoError(t, grant.Release(t.Context()))
}

// fetch returns the body of a successful response.
func fetch(t *testing.T, endpoint, path string, o remote.Options) (string, error) {
	t.Helper()
	web, err := operator.Open([]string{endpoint}, o)
	require.NoError(t, err)
	defer web.Close()
	response, err := web.Get(t.Context(), endpoint, path, http.Header{})
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", errors.New(response.Status)
	}
	return string(body), err
}

func TestFleetClientDialsAnyName(t *testing.T) {
	t.Parallel()
	s := startInFleet(t, fleetOf("a"))
	o := clientOptions(t, fleetOf("a"))
	o.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", s.address())
	}
	lockThrough(t, "billing.prod.example:7600", o)
	metrics, err := fetch(t, "billing.prod.example:7600", "/metrics", o)
	require.NoError(t, err)
	const never = "\nlockd_certificate_expiry_timestamp_seconds 2.53402300799e+11\n"
	require.Contains(t, metrics, never, "an alert would report that the certificate has expired")
}

func TestEmptyURLUsesFleetKey(t *testing.T) {
	f := fleetOf("a")
	t.Setenv("LOCKD_ENDPOINTS", startInFleet(t, f).address())
	t.Setenv("LOCKD_FLEET_KEY", string(f.Key))
	t.Setenv("LOCKD_FLEET_NAME", f.Name)
	client, err := lockapi.Open(t.Context(), "", lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	_, err = client.Mutex("a").Acquire(t.Context())
	require.NoError(t, err)
}

func TestFleetClientIsToldTheRemedy(t *testing.T) {
	t.Parallel()
	s := startInFleet(t, fleetOf("a"))
	const differs = "the fleet's key or name differs"
	for want, o := range map[string]remote.Options{
		"this port needs TLS":                         {},
		differs + ": give both sides":                 clientOptions(t, fleetOf("b")),
		differs + ": the other side does not trust":   clientOptions(t, fleetOf("b", "a")),
		differs + ": the other side uses a fleet key": {Credentials: credentials(t)},
	} {
		b, err := remote.Open([]string{s.address()}, o)
		require.NoError(t, err)
		kit.WaitFor(t, want, func() bool {
			unreached, is := errors.AsType[*remote.UnreachedError](b.Diagnose())
			return is && strings.Contains(unreached.Diagnosis(), want) &&
				strings.Contains(unreached.Diagnosis(), "LOCKD_FLEET_KEY")
		})
		require.NoError(t, b.Close())
	}
	_, err := fetch(t, s.address(), "/v1/status", clientOptions(t, fleetOf("b")))
	require.ErrorIs(t, err, certs.ErrFleetKey)
}

// A key that was left in the shell turns TLS on, so the error must name it, and not --ca.
func TestLeftoverFleetKeyIsNamed(t *testing.T) {
	t.Parallel()
	at, o := start(t, Config{Node: cluster.Config{ID: "n1"}}).address(), clientOptions(t, fleetOf("a"))
	named := func(err error) bool {
		unreached, is := errors.AsType[*remote.UnreachedError](err)
		return is && strings.Contains(unreached.Diagnosis(), "unset LOCKD_FLEET_KEY")
	}
	b, err := remote.Open([]string{at}, o)
	require.NoError(t, err)
	defer b.Close()
	kit.WaitFor(t, "gRPC's error to name the key", func() bool { return named(b.Diagnose()) })
	web, err := operator.Open([]string{at}, o)
	require.NoError(t, err)
	defer web.Close()
	if _, err := web.Status(t.Context()); !named(err) {
		t.Errorf("got %v; want HTTP's error to name the key", err)
	}
}

// The cluster key is public, so nothing but a node's certificate may open a stream between nodes.
func TestPublicClusterKeyAdmitsNoNode(t *testing.T) {
	t.Parallel()
	s := startInFleet(t, fleetOf("a"))
	member, err := fleetOf("a").Node("n2")
	require.NoError(t, err)
	stranger, err := fleetOf("b", "a").Node("n2")
	require.NoError(t, err)
	for who, config := range map[string]*tls.Config{
		"a member":       member.CallNode(),
		"a stranger":     stranger.CallNode(),
		"a client":       clientOptions(t, fleetOf("a")).Credentials.CallNode(),
		"no certificate": {InsecureSkipVerify: true, NextProtos: []string{pki.ProtocolNode}},
		"no ALPN":        {InsecureSkipVerify: true},
		"plaintext":      nil,
	} {
		nc, err := net.Dial("tcp", s.address())
		require.NoError(t, err)
		if config != nil {
			nc = tls.Client(nc, config)
		}
		key := transport.NewKey([]byte(fleetClusterKey))
		_, err = transport.Connect(t.Context(), nc, transport.KindControl, transport.Identity{ID: "n2"}, key, nil)
		_ = nc.Close()
		if (err == nil) != (who == "a member") {
			t.Errorf("%s: got %v; want success only for a member", who, err)
		}
	}
}

func TestKeyKeepsClusterKey(t *testing.T) {
	const own = "the operator's own key"
	c := alone(t, Config{Key: fleetOf("a").Key, Node: cluster.Config{ClusterKey: []byte(own)}})
	require.NoError(t, c.prepare())
	require.NotNil(t, c.Node.Credentials)
	require.Equal(t, own, string(c.Node.ClusterKey))
}

func TestKeyIsNeverIgnored(t *testing.T) {
	key := fleetOf("a").Key
	other, err := fleetOf("b").Node("n1")
	require.NoError(t, err)
	plaintext, err := transport.Listen("127.0.0.1:0", transport.Options{})
	require.NoError(t, err)
	defer plaintext.Close()
	onPlaintext := Config{Key: key}
	onPlaintext.Node.Wiring.Port = plaintext
	for field, configs := range map[string][]Config{
		"Key":         {{Key: key[1:]}, {Name: "prod"}, {OtherKeys: [][]byte{key}}},
		"Insecure":    {{Key: key, Insecure: true}},
		"Credentials": {{Key: key, Node: cluster.Config{Credentials: other}}, onPlaintext},
	} {
		for _, c := range configs {
			_, err := Open(alone(t, c))
			var bad *cluster.FieldError
			require.ErrorAs(t, err, &bad)
			require.Equal(t, field, bad.Field)
			require.EqualError(t, alone(t, c).Validate(), err.Error())
		}
	}
}

func TestPrintedConfigOmitsSecrets(t *testing.T) {
	show := func(secret string) string {
		key := []byte(secret)
		c := Config{
			Node: cluster.Config{ClusterKey: key}, Key: key, OtherKeys: [][]byte{key},
			Protocols: []Protocol{mirror.Protocol{URL: "redis://:" + secret + "@127.0.0.1"}},
		}
		var out strings.Builder
		fmt.Fprintf(&out, "%v %+v %#v %s %x", c, &c, c, c, c)
		var record slog.Record
		record.Add("config", c)
		require.NoError(t, slog.NewTextHandler(&out, nil).Handle(t.Context(), record))
		require.NoError(t, slog.NewJSONHandler(&out, nil).Handle(t.Context(), record))
		return out.String()
	}
	require.Equal(t, show("one"), show("another"))
}

// Two voters commit only if they connect, so each lock proves that adjacent steps are compatible.
func TestFleetKeyRotation(t *testing.T) {
	t.Parallel()
	steps := []certs.Fleet{fleetOf("a"), fleetOf("a", "b"), fleetOf("b", "a"), fleetOf("b")}
	addresses, dirs := porttest.Addresses(t, 2), []string{t.TempDir(), t.TempDir()}
	servers := make([]*Server, len(addresses))
	restart := func(i int, f certs.Fleet) {
		if servers[i] != nil {
			require.NoError(t, servers[i].Abort())
		}
		node := cluster.Config{
			ID: fmt.Sprint("n", i), DataDir: dirs[i], Listen: addresses[i], Join: addresses, BootstrapExpect: 2,
			BootstrapWait: time.Millisecond,
		}
		s, err := Open(Config{Node: node, Key: f.Key, OtherKeys: f.OtherKeys, Name: f.Name})
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, s.Abort()) })
		servers[i] = s
	}
	restart(0, steps[0])
	restart(1, steps[0])
	lockThrough(t, addresses[0], clientOptions(t, steps[0]))
	for i, next := range steps[1:] {
		restart(0, next)
		lockThrough(t, addresses[0], clientOptions(t, steps[i]))
		lockThrough(t, addresses[1], clientOptions(t, next))
		restart(1, next)
	}
	_, err := fetch(t, addresses[0], "/v1/status", clientOptions(t, fleetOf("a")))
	require.ErrorIs(t, err, certs.ErrFleetKey, "the old key")
}
