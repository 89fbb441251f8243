package cluster

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport"
)

func TestOverriddenFieldsAreRejected(t *testing.T) {
	port, err := transport.Listen("127.0.0.1:0", transport.Options{})
	require.NoError(t, err)
	defer port.Close()
	for _, c := range []struct {
		Config
		field string // "" if it is valid
	}{
		{Config{Credentials: new(certs.Credentials)}, "Credentials"},
		{Config{AwaitBackup: true}, "AwaitBackup"},
		{Config{Listen: "127.0.0.1:1"}, "Listen"},
		{Config{Listen: "127.0.0.2:0"}, "Listen"},
		{Config{Listen: ":0"}, "Listen"},
		{Config{Listen: "localhost:0"}, ""},
		{Config{Listen: port.Addr().String()}, ""},
	} {
		c.ID, c.DataDir, c.Wiring = "a", "data", wiring.Extras{Port: port}
		if err := c.Validate(); (err == nil) != (c.field == "") || err != nil && !strings.Contains(err.Error(), c.field) {
			t.Errorf("%s %s: got %v; want an error only about that field, if any", c.field, c.Listen, err)
		}
	}
}

func TestIneffectiveFieldsAreLogged(t *testing.T) { bubble.Test(t, testIneffectiveFieldsAreLogged) }

func testIneffectiveFieldsAreLogged(t *testing.T) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = log.Close() })
	logger := slog.New(slog.NewTextHandler(log, nil))
	w := newTestCluster(t, 1, func(c *Config) { c.Logger, c.Moved = logger, true })
	only := w.leader()
	w.kill(only)
	w.tune = func(c *Config) { c.Logger, c.AwaitBackup = logger, true }
	w.restart(only)
	for _, setting := range []string{"moved", "await-backup"} {
		w.until("a warning about "+setting, func() bool {
			text, _ := os.ReadFile(log.Name())
			return strings.Contains(string(text), setting+" has no effect")
		})
	}
}
