//go:build linux

package testbed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/jepsen/internal/nemesis"
)

func processFaults() []Fault {
	return slices.Concat(fromCatalog(targetProcess, nemesis.ProcessFaults()), []Fault{
		{Name: "leader-stop", target: targetProcess, begin: stopLeader},
		{Name: "rolling-restart", target: targetProcess, begin: rollingRestart},
		{Name: "leadership-transfers", target: targetProcess, begin: transferLeadership},
		{Name: "frequent-snapshots", target: targetProcess, begin: frequentSnapshots},
		{Name: "cpu-starvation", target: targetProcess, commands: []string{"sh"}, begin: starveCPU},
	})
}

func stopLeader(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
	nodes := leader(ctx, r, rng)
	if !anyUp(nodes...) {
		return nil, "", errCannotAct
	}
	return r.stopNodes(nodes, syscall.SIGTERM), idsOf(nodes), nil
}

func (r *Rig) stopNodes(nodes []*Node, s syscall.Signal) (restart func() error) {
	var gone []<-chan struct{}
	for _, n := range nodes {
		gone = append(gone, n.signal(s))
	}
	return func() error {
		for i, n := range nodes {
			n.awaitExit(gone[i], stopTimeout)
		}
		return r.Start()
	}
}

func pauseNodes(nodes []*Node) (resume func() error) {
	for _, n := range nodes {
		n.signal(syscall.SIGSTOP)
	}
	return func() error {
		for _, n := range nodes {
			n.signal(syscall.SIGCONT)
		}
		return nil
	}
}

// readyTimeout is how long a rolling restart waits for a node to be ready before it
// stops the next one.
const readyTimeout = 5 * time.Second

func rollingRestart(ctx context.Context, r *Rig, _ *rand.Rand) (func() error, string, error) {
	return r.Start, idsOf(r.Nodes), r.restartEach(ctx)
}

// restartEach restarts the nodes one at a time, waiting up to readyTimeout after each.
func (r *Rig) restartEach(ctx context.Context) error {
	for _, n := range r.Nodes {
		n.stop(syscall.SIGTERM, stopTimeout)
		if err := n.start(); err != nil {
			return err
		}
		ready, done := context.WithTimeout(ctx, readyTimeout)
		_ = r.Ready(ready) // another fault may prevent it
		done()
	}
	return nil
}

// transferLeadership gracefully stops the leader several times, which transfers leadership each
// time.
func transferLeadership(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
	hit := ""
	for range 4 {
		n := r.leaderOrAny(ctx, rng)
		hit += n.ID + " "
		n.stop(syscall.SIGTERM, readyTimeout)
		if err := n.start(); err != nil {
			return nil, "", err
		}
	}
	return r.Start, hit, nil
}

// frequentSnapshots makes every node take a snapshot about every fifty entries and keep almost no
// log, so that even a brief absence requires a snapshot transfer.
func frequentSnapshots(ctx context.Context, r *Rig, _ *rand.Rand) (func() error, string, error) {
	set := func(flags ...string) error {
		for _, n := range r.Nodes {
			n.setExtraFlags(flags...)
		}
		return r.restartEach(ctx)
	}
	return func() error { return set() }, idsOf(r.Nodes),
		set("--snapshot-bytes", "5000", "--snapshot-interval", "100ms", "--trailing-logs", "1")
}

func starveCPU(_ context.Context, r *Rig, _ *rand.Rand) (func() error, string, error) {
	if !anyUp(r.Nodes...) {
		return nil, "", errCannotAct
	}
	var busy []*exec.Cmd
	undo := func() error {
		for _, cmd := range busy {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		}
		return nil
	}
	for range 8 {
		cmd := exec.Command("sh", "-c", "while :; do :; done")
		cmd.SysProcAttr = tether()
		if err := cmd.Start(); err != nil {
			return nil, "", fmt.Errorf("%w (%w)", err, undo())
		}
		busy = append(busy, cmd)
	}
	return undo, "the host", nil
}
