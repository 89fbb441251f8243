//go:build linux

package fleetbed

import (
	"slices"
	"time"
)

// outageMax is the longest pause or partition. It exceeds the TTL of the replicas' sessions.
const outageMax = 14 * time.Second

// lifecycleEvents start, stop, pause and partition replicas.
func lifecycleEvents() []Event {
	return []Event{
		{"deploy", 1, survives, (*Trial).deploy, "a rolling deployment replaces every replica"},
		{"rollback", 2, survives, (*Trial).rollBack, "a deployment is undone halfway"},
		{"scale", 1, survives, (*Trial).resize, "the fleet grows or shrinks to between 1 and 8 replicas"},
		{"scale-to-zero", 1, canEnd, (*Trial).scaleToZero, "all replicas leave, and new ones start later"},
		{"term-voters", 3, canEnd, (*Trial).terminateVoters, "all voters get SIGTERM together"},
		{"term-all", 1, canEnd, (*Trial).terminateAll, "all replicas get SIGTERM together"},
		{"term-successors", 3, canEnd, (*Trial).terminateSuccessors, "the voters get SIGTERM, and then their successors"},
		{"kill", 3, survives, (*Trial).killOne, "a replica crashes, or its host loses power"},
		{"kill-reuse-address", 3, survives, (*Trial).killAndReuse, "a new replica gets the address of a killed one"},
		{"kill-in-handover", 4, survives, (*Trial).killInHandover, "the leader is killed while it leaves"},
		{"crash-loop", 3, survives, (*Trial).crashLoop, "six replicas in turn are killed soon after their start"},
		{"pause", 1, survives, (*Trial).pause, "a replica is paused for up to 14 s"},
		{"partition", 2, survives, (*Trial).partition, "some replicas cannot reach the others for up to 14 s"},
		{"grace-one", 3, survives, (*Trial).evictOne, "a replica has at most 2 s to leave"},
		{"grace-two", 3, survives, (*Trial).evictTwo, "the leader and another voter have 2 s to leave"},
	}
}

func (t *Trial) deploy() error { return t.Deploy(t.Running(), 1+t.random.IntN(3)) }

func (t *Trial) rollBack() error {
	old := t.Running()
	half := len(old) / 2
	if err := t.Deploy(old[:half], 1); err != nil {
		return err
	}
	return t.Deploy(t.Running()[len(old)-half:], 1)
}

func (t *Trial) resize() error {
	for {
		if size := 1 + t.random.IntN(8); size != len(t.Running()) {
			return t.scale(size)
		}
	}
}

func (t *Trial) scaleToZero() error {
	if err := t.scale(0); err != nil {
		return err
	}
	t.Add(1 + t.random.IntN(5))
	return nil
}

func (t *Trial) terminateVoters() error {
	t.replace(t.voters()...)
	return nil
}

func (t *Trial) terminateAll() error {
	t.replace(t.Running()...)
	return nil
}

// terminateSuccessors terminates the voters, and then the replicas that are taking their votes.
func (t *Trial) terminateSuccessors() error {
	if err := t.AwaitReady(t.Add(3)...); err != nil {
		return err
	}
	t.Terminate(t.voters()...)
	time.Sleep(t.upTo(4 * time.Second))
	return t.terminateAll()
}

func (t *Trial) killOne() error {
	t.kill(t.victim())
	t.Add(1)
	return nil
}

func (t *Trial) killAndReuse() error {
	t.Start(Spec{AddressOf: t.kill(t.victim())})
	return nil
}

func (t *Trial) killInHandover() error {
	leader := t.leader()
	t.Terminate(leader)
	time.Sleep(t.upTo(30 * time.Millisecond))
	t.kill(leader)
	t.Add(1)
	if !leader.wasKilled() {
		return errNoEffect
	}
	return nil
}

// crashLoop adds a new identity every few seconds, at one address or at many.
func (t *Trial) crashLoop() error {
	r, reuse := t.Add(1)[0], t.random.IntN(2) == 0
	for range 5 {
		time.Sleep(t.upTo(3 * time.Second))
		t.kill(r)
		if reuse {
			r = t.Start(Spec{AddressOf: r})
		} else {
			r = t.Add(1)[0]
		}
	}
	t.kill(r)
	return nil
}

func (t *Trial) pause() error {
	r := t.victim()
	t.disturbed = []*Replica{r}
	r.host.Pause()
	defer r.host.Resume()
	t.endure(t.upTo(outageMax))
	return nil
}

// partition always leaves a replica on each side, or it would drop no packet.
func (t *Trial) partition() error {
	group := []*Replica{t.victim()}
	for _, r := range t.Running() {
		if t.random.IntN(4) == 0 && r != group[0] && len(group)+1 < len(t.Running()) {
			group = append(group, r)
		}
	}
	t.disturbed = group
	defer t.Partition(group)()
	t.endure(t.upTo(outageMax))
	return nil
}

func (t *Trial) evictOne() error {
	t.Evict(t.upTo(2*time.Second), t.victim())
	t.Add(1)
	return nil
}

// evictTwo is kubectl delete --force of the leader and another voter.
func (t *Trial) evictTwo() error {
	leader := t.leader()
	followers := slices.DeleteFunc(t.voters(), func(r *Replica) bool { return r == leader })
	if len(followers) == 0 {
		return errNoEffect
	}
	t.Evict(2*time.Second, leader, followers[t.random.IntN(len(followers))])
	time.Sleep(t.upTo(2 * time.Second))
	t.Add(2)
	return nil
}
