package cluster

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A client of an embedded node that cannot find its peers logs why it waits, and its errors say so.
func TestEmbeddedClientExplainsWait(t *testing.T) { bubble.Test(t, testEmbeddedClientExplainsWait) }

func testEmbeddedClientExplainsWait(t *testing.T) {
	n := openEmpty(t, Config{Join: []string{"127.0.0.1:2"}, BootstrapExpect: 3})
	log := new(kit.LogBuffer)
	client, err := lockapi.New(n.Backend(), lockapi.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
	require.NoError(t, err)
	defer client.Close(t.Context())
	const want = "found 1 of 3 empty nodes to form a cluster, and waits for a response from 127.0.0.1:2"
	kit.WaitFor(t, "a diagnosis", func() bool { return strings.Contains(n.internal().Diagnose().Error(), want) })
	kit.WaitFor(t, "a warning", func() bool { return strings.Contains(log.String(), "found 1 of 3") })
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	_, err = client.Inspect(ctx, "x")
	if !errors.Is(err, lockapi.ErrUnavailable) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v; want ErrUnavailable with %q", err, want)
	}
}

// A node reports what would break its next start, on one line and within the size of a report.
func TestNextStartIsReported(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n, err := Open(Config{
		ID: "a", DataDir: dir, Listen: "127.0.0.1:0",
		Wiring: wiring.Extras{
			NextStart: func() error { return errors.New(strings.Repeat("line\n", problemSizeMax)) },
		},
	})
	require.NoError(t, err)
	defer n.Abort()
	if text := n.condition().Files; !strings.HasPrefix(text, "line; line") || len(text) > problemSizeMax+len("...") {
		t.Errorf("got %v; want one line of limited size", text)
	}
	require.NoError(t, n.internal().CheckDataDir())
	require.NoError(t, os.RemoveAll(dir))
	if err := n.internal().CheckDataDir(); err == nil || !strings.Contains(err.Error(), "lockd members replace a a ") {
		t.Errorf("got %v; want an error with %q", err, "lockd members replace a a ")
	}
}
