//go:build linux

package fleetbed

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/lockd-io/lockd/internal/overlap"
	"github.com/lockd-io/lockd/jepsen/history"
)

// Check checks that one cluster has granted locks at a time, and that no replica has ceased to be
// ready. It returns the holds of the contended locks, for the caller to check. Their time 0 is
// Began, and a client's number is that of its replica.
func (t *Trial) Check() ([]history.Hold, error) {
	var earlier overlap.Checker[string]
	for _, life := range t.clusterLives() {
		if other, _ := earlier.Check(life); other.Record != nil {
			t.violate("two clusters granted locks at the same time. Cluster %s did so from %.3f to %.3f s, "+
				"and cluster %s from %.3f to %.3f s", *other.Record, t.secondsAt(other.From), t.secondsAt(other.To),
				*life.Record, t.secondsAt(life.From), t.secondsAt(life.To))
		}
		earlier.Add(life)
	}
	for _, r := range t.all {
		states := r.sinceReady()
		if i := slices.IndexFunc(states, func(s history.ReplicaState) bool { return !s.Ready }); i >= 0 {
			t.violate("%v was ready at %.3f s, and no longer at %.3f s",
				r, t.secondsAt(states[0].At), t.secondsAt(states[i].At))
		}
	}
	return t.holds()
}

// CheckNoLosses records a violation for each lock that a replica lost before it was terminated or
// killed. Call it only if the trial has given no cause for a loss: no pause, no partition, no full
// disk and no loss of quorum. Replicas keep their locks through scaling, deployments and the crash
// of one voter at a time.
func (t *Trial) CheckNoLosses() {
	for _, r := range t.all {
		for _, at := range r.lossesSince(t.origin) {
			t.violate("%v lost a lock without cause at %.3f s", r, t.secondsAt(at))
		}
	}
}

func (t *Trial) holds() ([]history.Hold, error) {
	text, err := os.ReadFile(t.holdsFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // no replica has started
	}
	if err != nil {
		return nil, err
	}
	holds, err := history.LoadHolds(history.CompleteLines(text))
	for i := range holds {
		holds[i].From -= t.origin
		holds[i].To -= t.origin
	}
	return holds, err
}

// sinceReady returns the replica's reports from the first in which it was ready.
func (r *Replica) sinceReady() []history.ReplicaState {
	states := r.journal()
	if i := slices.IndexFunc(states, func(s history.ReplicaState) bool { return s.Ready }); i >= 0 {
		return states[i:]
	}
	return nil
}

// clusterLives returns the interval from each cluster's first grant to its last, in order.
func (f *Fleet) clusterLives() []overlap.Hold[string] {
	lives := make(map[string]overlap.Hold[string])
	for _, r := range f.all {
		for _, s := range r.journal() {
			if !s.Granted || s.Cluster == "" {
				continue
			}
			life, known := lives[s.Cluster]
			if !known {
				life = overlap.Hold[string]{Record: &s.Cluster, From: s.At, Tokenless: true}
			}
			life.From, life.To = min(life.From, s.At), max(life.To, s.At+1)
			lives[s.Cluster] = life
		}
	}
	return slices.SortedFunc(maps.Values(lives), func(a, b overlap.Hold[string]) int {
		return cmp.Compare(a.From, b.From)
	})
}
