//go:build linux

package rig

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// LostAndRestored is the name of the fault after which all sessions are over, and the nodes' journals begin anew.
const LostAndRestored = "the cluster is lost, and a backup restored"

// AllowRestore says that the clients can do with a cluster that is lost.
func (r *Rig) AllowRestore() { r.epoch = 1 }

// operatorFaults are what operators do, and forget to do, while clients live.
func operatorFaults() []Fault {
	possible := func(r *Rig) error {
		if r.epoch == 0 {
			return errors.New("the clients must survive it: WORKLOAD=together")
		}
		return nil
	}
	return []Fault{
		{Name: "nobody reads the leader's log", target: targetProcess, probe: possible, serves: true, begin: blockLog},
		{Name: "a node is replaced, and then another disk is lost", target: targetMembers, probe: possible, begin: replaceAndLose},
		{Name: LostAndRestored, target: targetMembers, probe: possible, serves: true, begin: loseAndRestore},
	}
}

// blockLog stops to read the log of a follower, which then becomes the leader.
func blockLog(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
	n := r.follower(ctx, rng)
	resume, err := n.stopReading()
	if err != nil {
		return func() error { return nil }, n.ID + " does not run", nil
	}
	_ = r.members(ctx, "transfer", "--to", n.ID) // another fault may prevent it
	return func() error { resume(); return nil }, n.ID, nil
}

// lead makes a node the leader, if that is possible.
func (r *Rig) lead(ctx context.Context, n *Node) {
	if r.Leader(ctx) != n {
		_ = r.members(ctx, "transfer", "--to", n.ID)
	}
}

// replace gives a node an empty disk, and has it replaced by itself.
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

// replaceTwice replaces a node by itself while one of two others leads, and again while the other one does. The first leader has taken a
// snapshot for the node as it was in between, and knows only from its log of the last one.
func (r *Rig) replaceTwice(ctx context.Context, n, first, second *Node) error {
	r.lead(ctx, first)
	if err := r.replace(ctx, n); err != nil {
		return err
	}
	r.lead(ctx, second)
	return r.replace(ctx, n)
}

// replaceAndLose has a node replaced by itself. Then all crash, and another one has lost its disk. The rest is a majority.
func replaceAndLose(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
	order := rng.Perm(len(r.Nodes))
	replaced, stays, lost := r.Nodes[order[0]], r.Nodes[order[1]], r.Nodes[order[2]]
	hit := fmt.Sprintf("%s, and then %s", replaced.ID, lost.ID)
	if r.replaceTwice(ctx, replaced, stays, lost) != nil {
		return r.restoreMembers, hit + " in vain", nil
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
	// operatorPause is how long an operator may take for the next command.
	operatorPause = 3 * time.Second
	// restoredAfter is how long a restored cluster grants nothing, since clients of the old one may still believe.
	restoredAfter = 11 * time.Second
	// endlessMax is how long clients have a lock that has no end of its own.
	endlessMax = 25 * time.Second
)

// loseAndRestore saves a backup, takes the disks of all nodes, and restores it into a new cluster. Clients want locks all the time.
func loseAndRestore(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
	ctx, done := context.WithTimeout(ctx, 2*repairTimeout)
	defer done()
	backup := filepath.Join(r.dir, fmt.Sprintf("backup-%d", time.Now().UnixNano()))
	if out, err := r.Lockd(ctx, "snapshot", "save", backup, "--endpoints", r.Endpoints()).CombinedOutput(); err != nil {
		return nil, "", fmt.Errorf("snapshot save: %w: %s", err, out)
	}
	if err := r.foundAgain(); err != nil {
		return nil, "", err
	}
	if rng.IntN(2) == 0 { // an operator, and not a script
		for r.Leader(ctx) == nil && ctx.Err() == nil {
			sleep(ctx, changePause)
		}
		sleep(ctx, time.Duration(rng.Int64N(int64(operatorPause))))
	}
	said, err := r.restoreBackup(ctx, backup)
	for _, n := range r.Nodes {
		n.setExtraFlags()
	}
	return r.Start, idsOf(r.Nodes) + said, err
}

// foundAgain kills all nodes, and has them found another cluster, without disks.
func (r *Rig) foundAgain() error {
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

// restoreBackup restores a backup into the new cluster, and waits until that grants locks. It returns what is to be told of it.
func (r *Rig) restoreBackup(ctx context.Context, backup string) (said string, err error) {
	args := []string{"snapshot", "restore", backup, "--endpoints", r.Endpoints(), "--epoch", fmt.Sprint(r.epoch + 1)}
	for {
		out, err := r.Lockd(ctx, args...).CombinedOutput()
		text := strings.TrimSpace(string(out))
		switch {
		case err == nil:
			r.epoch++
			if said == "" {
				sleep(ctx, restoredAfter)
			}
			return said, nil
		case said == "" && strings.Contains(text, "--clients-stopped"):
			// Some clients have locks without an end. The operator waits until these have ended their work; then all others believe in nothing, too.
			said = ", after the end of locks without an expiry"
			args = append(args, "--clients-stopped")
			sleep(ctx, endlessMax)
		case strings.Contains(text, "refused: "):
			r.epoch = 1
			return ", in vain: " + text, nil // clients have begun before; what that breaks is theirs to tell
		case ctx.Err() != nil:
			return "", fmt.Errorf("snapshot restore: %w: %s", err, text)
		}
		sleep(ctx, changePause/4) // there is no leader yet
	}
}
