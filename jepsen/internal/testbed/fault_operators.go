//go:build linux

package testbed

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// LostAndRestored names the fault that ends all sessions and resets the nodes' journals.
const LostAndRestored = "restore"

// AllowRestore declares that the clients can tolerate the loss of the cluster.
func (r *Rig) AllowRestore() { r.mayRestore = true }

// operatorFaults are operator actions and oversights while clients are running.
func operatorFaults() []Fault {
	possible := func(r *Rig) error {
		if !r.mayRestore {
			return errors.New("the clients must survive it: --workload together")
		}
		return nil
	}
	return []Fault{
		{Name: "blocked-log", target: targetProcess, probe: possible, serves: true, begin: blockLog},
		{
			Name: "disk-loss-after-replace", target: targetMembers, probe: possible,
			begin: replaceAndLose,
		},
		{Name: LostAndRestored, target: targetMembers, probe: possible, serves: true, begin: loseAndRestore},
	}
}

// blockLog stops reading a follower's log output and then makes it the leader.
func blockLog(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
	n := r.follower(ctx, rng)
	if !anyUp(n) {
		return nil, "", errCannotAct
	}
	resume, err := n.stopReading()
	if err != nil { // it has just exited
		return nil, "", errCannotAct
	}
	_ = r.members(ctx, "transfer", "--to", n.ID) // another fault may prevent it
	return func() error { resume(); return nil }, n.ID, nil
}

// lead tries to make n the leader.
func (r *Rig) lead(ctx context.Context, n *Node) {
	if r.Leader(ctx) != n {
		_ = r.members(ctx, "transfer", "--to", n.ID)
	}
}

// replace wipes a node's disk and replaces the member with itself.
func (r *Rig) replace(ctx context.Context, n *Node) error {
	if err := n.wipe(); err != nil {
		return err
	}
	if err := n.start(); err != nil {
		return err
	}
	n.awaitOpened(stopTimeout)
	return r.members(ctx, "replace", n.ID, n.ID, n.Address)
}

// replaceTwice replaces n with itself once under each of two leaders. The first leader has taken a
// snapshot for n's intermediate instance, and knows of the latest one only from its log.
func (r *Rig) replaceTwice(ctx context.Context, n, first, second *Node) error {
	r.lead(ctx, first)
	if err := r.replace(ctx, n); err != nil {
		return err
	}
	r.lead(ctx, second)
	return r.replace(ctx, n)
}

// replaceAndLose replaces a node with itself. Then all nodes crash and another one loses its disk,
// which still leaves a quorum.
func replaceAndLose(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
	order := rng.Perm(len(r.Nodes))
	replaced := r.Nodes[order[0]]
	stays := r.Nodes[order[1]]
	lost := r.Nodes[order[2]]
	hit := fmt.Sprintf("%s, and then %s", replaced.ID, lost.ID)
	if r.replaceTwice(ctx, replaced, stays, lost) != nil {
		return r.restoreMembers, hit + " (failed)", nil
	}
	for _, n := range r.Nodes {
		n.kill()
	}
	if err := lost.wipe(); err != nil {
		return nil, hit, err
	}
	for _, n := range r.Nodes {
		if n != lost {
			if err := n.start(); err != nil {
				return nil, hit, err
			}
		}
	}
	return r.restoreMembers, hit, nil
}

const (
	// operatorPause is the maximum delay before an operator's next command.
	operatorPause = 3 * time.Second
	// endlessMax is how long clients hold a lock that has no expiry.
	endlessMax = 25 * time.Second
)

// loseAndRestore saves a backup, wipes all disks, and restores the backup into a new cluster while
// clients keep requesting locks.
func loseAndRestore(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
	ctx, done := context.WithTimeout(ctx, 2*repairTimeout)
	defer done()
	backup := filepath.Join(r.disks, fmt.Sprintf("backup-%d", time.Now().UnixNano()))
	if out, err := r.Lockd(ctx, "snapshot", "save", backup, "--endpoints", r.Endpoints()).CombinedOutput(); err != nil {
		return nil, "", fmt.Errorf("snapshot save: %w: %s", err, out)
	}
	if err := r.rebootstrap(); err != nil {
		return nil, "", err
	}
	if rng.IntN(2) == 0 { // a human operator instead of a script
		for r.Leader(ctx) == nil && ctx.Err() == nil {
			wait.For(ctx, nil, changePause)
		}
		wait.For(ctx, nil, time.Duration(rng.Int64N(int64(operatorPause))))
	}
	said, err := r.restoreBackup(ctx, backup)
	for _, n := range r.Nodes {
		n.setExtraFlags()
	}
	return r.Start, idsOf(r.Nodes) + said, err
}

// rebootstrap kills all nodes, wipes their disks, and lets them bootstrap a new cluster.
func (r *Rig) rebootstrap() error {
	for _, n := range r.Nodes {
		n.kill()
	}
	if r.OnLost != nil {
		r.OnLost()
	}
	for _, n := range r.Nodes {
		if err := errors.Join(n.wipe(), os.Remove(n.Journal)); err != nil {
			return err
		}
		n.joins = false
		n.setExtraFlags("--await-backup")
	}
	return r.Start()
}

// A restorePlan is the part of the output of lockd snapshot restore --json that an operator needs.
type restorePlan struct {
	GraceMS int64 `json:"grace_ms"`
	Holds   []struct {
		Name    string `json:"name"`
		Token   string `json:"token"`
		LastsMS int64  `json:"lasts_ms"` // 0 means no expiry
	} `json:"holds"`
}

// restoreBackup restores a backup into the new cluster, and waits until all its holds have ended.
// It returns a note for the event log.
func (r *Rig) restoreBackup(ctx context.Context, backup string) (said string, err error) {
	for {
		var problem strings.Builder
		restore := r.Lockd(ctx, "snapshot", "restore", backup, "--json", "--endpoints", r.Endpoints())
		restore.Stderr = &problem
		out, err := restore.Output()
		text := strings.TrimSpace(problem.String())
		switch {
		case err == nil:
			var plan restorePlan
			if err := json.Unmarshal(out, &plan); err != nil {
				return "", fmt.Errorf("snapshot restore: %w: %s", err, out)
			}
			return fmt.Sprintf(", with %d holds", len(plan.Holds)), r.endRestoredHolds(ctx, plan)
		case strings.Contains(text, "refused: "):
			return ", failed: " + text, nil // clients got there first; their history shows any damage
		case ctx.Err() != nil:
			return "", fmt.Errorf("snapshot restore: %w: %s", err, text)
		}
		wait.For(ctx, nil, changePause/4) // there is no leader yet
	}
}

// endRestoredHolds waits until no client relies on a hold from the backup. It then revokes those
// without an expiry, whose clients might have released them after the backup.
func (r *Rig) endRestoredHolds(ctx context.Context, plan restorePlan) error {
	grace := time.Duration(plan.GraceMS) * time.Millisecond
	r.GrantsAgain = append(r.GrantsAgain, time.Now().Add(grace))
	pause := grace
	for _, h := range plan.Holds {
		pause = max(pause, grace+time.Duration(h.LastsMS)*time.Millisecond)
		if h.LastsMS == 0 {
			pause = max(pause, endlessMax)
		}
	}
	wait.For(ctx, nil, pause)
	for _, h := range plan.Holds {
		for ended := h.LastsMS > 0; !ended; {
			out, err := r.Lockd(ctx, "revoke", h.Name, "--force", "--token", h.Token, "--endpoints", r.Endpoints()).
				CombinedOutput()
			ended = err == nil || strings.Contains(string(out), "no such hold")
			if !ended && !wait.For(ctx, nil, changePause/4) {
				return fmt.Errorf("revoke %s: %w: %s", h.Name, err, out)
			}
		}
	}
	return nil
}
