//go:build root

package suite_test

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/servers"
)

// startProtocolClients is startClients for a protocol workload.
func (run *trial) startProtocolClients(p *protocol) func(context.Context) clientResult {
	t := run.t
	recorded, err := os.Create(filepath.Join(run.dir, "recorded.jsonl"))
	require.NoError(t, err)
	defer recorded.Close()
	var stderr bytes.Buffer
	cmd := run.Rig.Command(context.Background(), p.command(t, run.Rig.Endpoints(), *seed, clientsTime())...)
	cmd.Stdout, cmd.Stderr = recorded, &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	began := time.Now()
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { // if the test has not waited for it
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return func(ctx context.Context) (got clientResult) {
		stopping := context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(os.Interrupt) })
		defer stopping()
		if err := cmd.Wait(); err != nil {
			t.Errorf("the clients: %v\n%s", err, stderr.String())
		}
		judge := run.Rig.Command(context.Background(), servers.Jepsen(t), "judge", "--json",
			"--out", filepath.Join(run.dir, "history"), recorded.Name())
		out, err := judge.Output()
		if failed := json.Unmarshal(out, &got); failed != nil {
			t.Fatalf("the verdict: %v (%v): %s", failed, err, out)
		}
		if got.Verdict != "pass" {
			t.Errorf("got %s; want a pass", out)
		}
		got.Began, got.Expired = began, 0 // each lock is a session here, and none is ever closed
		return got
	}
}
