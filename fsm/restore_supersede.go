package fsm

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A cluster also replaces another without a backup, when two clusters of one fleet meet. The one
// that stays commits that verdict before it tells the other, so that no later leader decides
// differently.

// supersede executes OpSupersede. It leaves a recovery and its grace period as they are.
func (s *State) supersede(c *api.Command) api.Result {
	//fault:verdict-not-recorded skip
	s.recovery.addClusters(0, c.PastOrZero())
	s.skipHistory(c.Floor)
	return api.Result{Status: api.StatusOK}
}

// addClusters inserts predecessors at a position, and forgets the oldest beyond the limit. A known
// one stays where it is, so a delayed duplicate changes nothing.
func (r *recovery) addClusters(at int, past api.Past) {
	all := slices.Clone(r.clusters)
	for _, id := range past.Clusters {
		if !slices.Contains(all, id) {
			all = slices.Insert(all, at, strings.Clone(id)) // do not pin the entry
			at++
		}
	}
	r.clusters = all[:min(len(all), codec.ClustersMax)]
}
