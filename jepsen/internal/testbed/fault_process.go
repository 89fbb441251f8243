//go:build linux

package testbed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"syscall"
	"time"
)

func processFaults() []Fault {
	return []Fault{
		signalNodes("kill the leader", syscall.SIGKILL, leader),
		signalNodes("kill a follower", syscall.SIGKILL, follower),
		signalNodes("kill a majority", syscall.SIGKILL, majority),
		signalNodes("kill all", syscall.SIGKILL, all),
		signalNodes("stop the leader gracefully", syscall.SIGTERM, leader),
		pauseNodes("pause the leader", leader),
		pauseNodes("pause a follower", follower),
		pauseNodes("pause all", all),
		{Name: "restart one at a time", target: targetProcess, begin: rollingRestart},
		{Name: "repeated leadership transfers", target: targetProcess, begin: transferLeadership},
		{Name: "frequent snapshots", target: targetProcess, begin: frequentSnapshots},
		{Name: "starve the CPU", target: targetProcess, begin: starveCPU},
	}
}

func signalNodes(name string, s syscall.Signal, who selector) Fault {
	return Fault{Name: name, target: targetProcess, begin: func(ctx context.Context, r *Rig, rng *rand.Rand) (func() error,
		string, error) {
		nodes := who(ctx, r, rng)
		var gone []<-chan struct{}
		for _, n := range nodes {
			gone = append(gone, n.signal(s))
		}
		return func() error {
			for i, n := range nodes {
				n.awaitExit(gone[i], stopTimeout)
			}
			return r.Start()
		}, idsOf(nodes), nil
	}}
}

func pauseNodes(name string, who selector) Fault {
	return Fault{Name: name, target: targetProcess, begin: func(ctx context.Context, r *Rig, rng *rand.Rand) (func() error,
		string, error) {
		nodes := who(ctx, r, rng)
		for _, n := range nodes {
			n.signal(syscall.SIGSTOP)
		}
		return func() error {
			for _, n := range nodes {
				n.signal(syscall.SIGCONT)
			}
			return nil
		}, idsOf(nodes), nil
	}}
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

func starveCPU(context.Context, *Rig, *rand.Rand) (func() error, string, error) {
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
		if err := cmd.Start(); err != nil {
			return nil, "", fmt.Errorf("%w (%w)", err, undo())
		}
		busy = append(busy, cmd)
	}
	return undo, "the host", nil
}
