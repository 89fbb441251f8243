package server

import (
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/resp"
)

func TestClientCertificatesAreReported(t *testing.T) {
	t.Parallel()
	now := time.Now()
	ending := func(days int) pki.Period {
		return pki.Period{From: now.AddDate(-1, 0, 0), Until: now.AddDate(0, 0, days)}
	}
	ca, err := pki.NewCA(ending(999))
	require.NoError(t, err)
	stranger, err := pki.NewCA(ending(999))
	require.NoError(t, err)
	save := func(pair pki.Pair, err error) certs.Files {
		require.NoError(t, err)
		files, err := certdir.Save(t.TempDir(), pair, ca)
		require.NoError(t, err)
		return files
	}
	own, err := certs.OpenNode(nil, save(ca.Node("n1", []string{"127.0.0.1"}, ending(99))), "n1", "")
	require.NoError(t, err)
	defer own.Close()
	var log kit.LogBuffer
	s := start(t, Config{
		Node:      cluster.Config{Credentials: own, Logger: slog.New(slog.NewTextHandler(&log, nil))},
		Protocols: []Protocol{resp.Protocol{}},
		PolicyFile: writePolicy(t, "identities: [{name: ops, certificates: [http], rules: [{prefix: '', rights: [read]}]}]\n"+
			"anyone: [{prefix: a, rights: [acquire]}]\n"),
	})
	redis := func(files certs.Files) {
		client, err := certs.OpenClient(nil, files)
		require.NoError(t, err)
		defer client.Close()
		conn, err := tls.Dial("tcp", s.address(), client.Call("127.0.0.1"))
		require.NoError(t, err)
		defer conn.Close()
		_, _ = io.WriteString(conn, "*1\r\n$4\r\nQUIT\r\n")
		_, _ = io.ReadAll(conn.NetConn()) // the node closes it last
	}
	limited := remote.Options{TLS: save(ca.Client("grpc", ending(5)))}
	lockThrough(t, s.address(), limited)
	redis(save(ca.Client("redis", ending(6))))
	redis(save(ca.Client("fresh", ending(31))))
	redis(save(stranger.Client("forged", ending(-2))))
	for range 3 {
		redis(save(ca.Client("late", ending(-1))))
	}

	operator := remote.Options{TLS: save(ca.Client("http", ending(7)))}
	page := func(path string, o remote.Options) string {
		body, err := fetch(t, s.address(), path, o)
		require.NoError(t, err)
		return body
	}
	kit.WaitFor(t, "the metrics have four clients", func() bool {
		return strings.Contains(page("/metrics", operator), `{check="client-certificate",severity="warning"} 4`)
	})
	earliest := fmt.Sprintln("lockd_client_certificate_expiry_timestamp_seconds", float64(ending(-1).Until.Unix()))
	require.Contains(t, page("/metrics", operator), earliest, "missing")
	findings := page("/v1/findings", operator)
	for _, want := range []string{`grpc\" expires`, `redis\" expires`, `http\" expires`, `late\" has expired`} {
		require.Contains(t, findings, want)
	}
	require.NotContains(t, page("/v1/findings", limited), "redis", "a client learns other clients' names")
	require.NoError(t, s.Abort())
	require.Equal(t, 1, strings.Count(log.String(), "refused a client"), log.String())
}
