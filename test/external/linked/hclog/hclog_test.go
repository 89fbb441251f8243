// Package hclog_test runs the documented way to give lockd a go-hclog logger.
package hclog_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/evanphx/go-hclog-slog/hclogslog"
	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/test/kit"
)

func TestNamesLevelsAndFieldsArrive(t *testing.T) {
	var out kit.LogBuffer
	logger := hclog.New(&hclog.LoggerOptions{Name: "app", Level: hclog.Info, Output: &out})
	locks, err := server.Open(server.Config{Node: cluster.Config{
		ID: "n1", DataDir: t.TempDir(), Listen: "127.0.0.1:0", BootstrapExpect: 1, BootstrapWait: time.Millisecond,
		Logger: slog.New(hclogslog.Adapt(logger.Named("lockd"))),
	}})
	require.NoError(t, err)
	defer locks.Abort()
	require.NoError(t, locks.Client().Connect(t.Context()))
	require.NoError(t, locks.Close(t.Context()))
	require.Regexp(t, `\[INFO\] +app\.lockd: leading: term=\d`, out.String())
	require.NotContains(t, out.String(), "[DEBUG]")
}
