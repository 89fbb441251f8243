//go:build planted

package suite_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/testing/porttest"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/tools/bench/internal/harness"
)

// startRig starts a cluster into which faults can be injected.
func startRig(t *testing.T, dir, binary string) *testbed.Rig {
	t.Helper()
	r, err := testbed.New(dir, binary, 3, "--snapshot-bytes", "50000", "--trailing-logs", "16")
	require.NoError(t, err)
	if err := r.Start(); err != nil {
		t.Fatal(errors.Join(err, r.Close()))
	}
	return r
}

// faultsMatching returns the rig's faults whose names match a pattern.
func faultsMatching(t *testing.T, pattern string) []testbed.Fault {
	t.Helper()
	match := regexp.MustCompile(pattern)
	all := slices.DeleteFunc(testbed.Faults(), func(f testbed.Fault) bool { return !match.MatchString(f.Name) })
	if len(all) == 0 {
		t.Fatalf("the rig has no fault %q", pattern)
	}
	return all
}

// loopbackNodes are three nodes on loopback. They do not need root.
type loopbackNodes struct {
	addresses []string
	running   []*exec.Cmd
	ended     []chan struct{}
}

func startLoopback(t *testing.T, dir, binary string) *loopbackNodes {
	t.Helper()
	l := &loopbackNodes{addresses: porttest.Addresses(t, 3)}
	for i, address := range l.addresses {
		id := fmt.Sprintf("n%d", i+1)
		require.NoError(t, os.Mkdir(filepath.Join(dir, id), 0o700))
		log, err := os.Create(filepath.Join(dir, id, "log"))
		require.NoError(t, err)
		cmd := exec.Command(binary, "serve", "--node-id", id, "--data-dir", filepath.Join(dir, id, "data"),
			"--journal", filepath.Join(dir, id, "journal"), "--listen", address,
			"--join", strings.Join(l.addresses, ","), "--bootstrap-expect", "3")
		cmd.Stdout, cmd.Stderr = log, log
		err = cmd.Start()
		log.Close()
		if err != nil {
			t.Fatal(errors.Join(err, l.Close()))
		}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			_ = cmd.Wait() // the log shows how it exited
		}()
		l.running, l.ended = append(l.running, cmd), append(l.ended, ended)
	}
	return l
}

func (l *loopbackNodes) Endpoints() string { return strings.Join(l.addresses, ",") }

func (l *loopbackNodes) Command(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, args[0], args[1:]...)
}

func (l *loopbackNodes) Ready(ctx context.Context) error {
	for i, address := range l.addresses {
		for !isReady(ctx, address) {
			select {
			case <-l.ended[i]:
				return fmt.Errorf("node %d has stopped", i+1)
			case <-ctx.Done():
				return fmt.Errorf("node %d is not ready", i+1)
			case <-time.After(50 * time.Millisecond):
			}
		}
	}
	return nil
}

func isReady(ctx context.Context, address string) bool {
	ctx, done := context.WithTimeout(ctx, 2*time.Second)
	defer done()
	_, err := harness.Get(ctx, "http://"+address+"/readyz")
	return err == nil
}

func (l *loopbackNodes) Close() error {
	for i, cmd := range l.running {
		_ = cmd.Process.Kill() // it might have exited already
		<-l.ended[i]
	}
	l.running = nil
	return nil
}
