package main

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/test/kit"
)

func TestCommandsWarnAboutTheirCertificate(t *testing.T) {
	// Not parallel: alert runs its command in this process, and reaps other tests' children too.
	ca, err := pki.NewCA(pki.Days(999))
	require.NoError(t, err)
	save := func(pair pki.Pair, err error) certs.Files {
		require.NoError(t, err)
		files, err := certdir.Save(t.TempDir(), pair, ca)
		require.NoError(t, err)
		return files
	}
	own, err := certs.OpenNode(nil, save(ca.Node("n1", []string{"127.0.0.1"}, pki.Days(99))), "n1", "")
	require.NoError(t, err)
	defer own.Close()
	s, err := server.Open(server.Config{Node: cluster.Config{
		ID: "n1", DataDir: t.TempDir(), Listen: "127.0.0.1:0", BootstrapExpect: 1, Credentials: own,
		BootstrapWait: time.Millisecond,
	}})
	require.NoError(t, err)
	defer s.Abort()
	require.NoError(t, s.Node().WaitHealthy(t.Context()))

	const warning = "the certificate of this client expires"
	f := save(ca.Client("jobs", pki.Period{From: time.Now().AddDate(-1, 0, 0), Until: time.Now().AddDate(0, 0, 5)}))
	url := "--backend=lockd://" + s.Addr().String() + "?ca=" + f.CA + "&cert=" + f.Cert + "&key=" + f.Key
	var output kit.LogBuffer
	code := execute([]string{"run", "--dry-run", url, "a", "--", "true"}, io.Discard, &output)
	require.Zero(t, code)
	require.Equal(t, 1, strings.Count(output.String(), warning))

	output.Take()
	code = execute([]string{"alert", url, "alerts/ops", "--", "true"}, io.Discard, &output)
	require.Zero(t, code)
	require.Empty(t, output.String(), "cron would mail this every minute")

	code = execute([]string{"doctor", "--endpoints", s.Addr().String(), "--ca", f.CA, "--cert", f.Cert, "--key", f.Key},
		&output, &output)
	require.Equal(t, cli.ExitProblemsFound, code)
	require.Equal(t, 1, strings.Count(output.String(), warning))
}
