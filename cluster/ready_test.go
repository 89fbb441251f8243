package cluster

import (
	"bytes"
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
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// Two of three nodes are down. The third names them, and rejects operations that need a quorum so
// that the operator does not wait in vain. It recovers when one of them returns.
func TestQuorumLoss(t *testing.T) { bubble.Test(t, testQuorumLoss) }

func testQuorumLoss(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	nodes := w.all()
	w.kill(nodes[1])
	w.leader()
	w.kill(nodes[2])
	err := nodes[0].SaveSnapshot(t.Context(), new(bytes.Buffer))
	if !errors.Is(err, backend.ErrRefused) || !strings.Contains(err.Error(), "no response from b, c") {
		t.Errorf("a backup: %v", err)
	}
	if s, err := nodes[0].Status(t.Context()); err != nil || !strings.Contains(s.Waiting, "no response from b, c") {
		t.Errorf("got %+v, %v; want a status that names b and c", s, err)
	}
	if err := nodes[0].Health(); err == nil || !strings.Contains(err.Error(), "no response from b, c") {
		t.Errorf("got %v; want an error with %q", err, "no response from b, c")
	}
	w.restart(nodes[2])
	w.ready(nodes[0])
	if s, err := nodes[0].Status(t.Context()); err != nil || s.Waiting != "" {
		t.Errorf("got %+v, %v; want no problem", s, err)
	}
	w.save(nodes[0])
}

// The command that waited was withdrawn before it reached the leader. The cluster is idle, and no
// client comes to a node that is not ready.
//
//fault:unready-node-sends-nothing
func TestUnreadyNodeLooksForACommit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3, nil)
		n := w.follower()
		time.Sleep(commitWaitMax)
		n.commitWaitStart.Store(&commitWaitStart{after: n.commitMark()})
		require.ErrorContains(t, n.Health(), "without any commit")
		time.Sleep(time.Second)
		require.NoError(t, n.Health())
	})
}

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
