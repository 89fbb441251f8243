package fleetbed

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/overlap"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
)

// A Verdict is the result of checking a fleet's history.
type Verdict struct {
	Holds, Clusters int // how many were checked
	// Findings describe holds that have overlapped, tokens that have not increased, clusters that
	// have granted locks at the same time, and replicas that were ready and then were not.
	Findings []string
}

// Check is Judge, but fails the test for each finding.
func (f *Fleet) Check() Verdict {
	f.t.Helper()
	v := f.Judge()
	for _, finding := range v.Findings {
		f.t.Error(finding)
	}
	return v
}

// Judge checks all that has happened so far.
func (f *Fleet) Judge() (v Verdict) {
	f.t.Helper()
	journals, err := os.ReadDir(f.leases())
	require.NoError(f.t, err)
	for _, journal := range journals {
		text, err := os.ReadFile(filepath.Join(f.leases(), journal.Name()))
		require.NoError(f.t, err)
		leases, err := history.LoadHolds(history.CompleteLines(text))
		require.NoError(f.t, err)
		v.Holds += len(leases)
		for _, finding := range checker.MutualExclusion(leases) {
			v.Findings = append(v.Findings, fmt.Sprintf("lock %s: %s", journal.Name(), finding.What))
		}
	}
	var earlier overlap.Checker[string]
	for _, life := range f.clusterLives() {
		v.Clusters++
		if other, _ := earlier.Check(life); other.Record != nil {
			v.Findings = append(v.Findings,
				fmt.Sprintf("clusters %s and %s have granted locks at the same time", *other.Record, *life.Record))
		}
		earlier.Add(life)
	}
	for _, r := range f.all {
		if slices.ContainsFunc(r.sinceReady(), func(s history.ReplicaState) bool { return !s.Ready }) {
			v.Findings = append(v.Findings, fmt.Sprintf("%v was ready, and then was not", r))
		}
	}
	return v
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

// An Impact is what an event has cost the replicas, each from its readiness until it was stopped.
type Impact struct {
	Stall  time.Duration // the longest time without a grant, including the load's pause of 0.1 s
	Worst  *Replica      // had that stall
	Losses int           // of the locks that the replicas keep
	// Failed lists the replicas whose Close has failed.
	Failed []*Replica
}

// ImpactSince returns the impact of all that has happened since a time on history.HostClock.
func (f *Fleet) ImpactSince(since int64) (impact Impact) {
	for _, r := range f.all {
		states, until := r.sinceReady(), cmp.Or(r.stoppedAt, history.HostClock())
		if len(states) == 0 || until < since {
			continue
		}
		last := max(since, states[0].At)
		granted := func(at int64) {
			if stall := time.Duration(at - last); stall > impact.Stall {
				impact.Stall, impact.Worst = stall, r
			}
			last = at
		}
		for _, s := range states {
			switch {
			case s.At < last || s.At > until:
			case s.Lost:
				impact.Losses++
			case s.Granted:
				granted(s.At)
			}
		}
		granted(until)
		if r.hasExited() && r.err != nil && !r.killed {
			impact.Failed = append(impact.Failed, r)
		}
	}
	return impact
}

// FirstGrant returns when the replica was first granted a lock, on history.HostClock, or 0.
func (r *Replica) FirstGrant() int64 {
	for _, s := range r.journal() {
		if s.Granted {
			return s.At
		}
	}
	return 0
}
