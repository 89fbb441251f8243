package watch

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// errOtherCluster ends a stream that started at an index of another cluster's log.
var errOtherCluster = errors.New("the node belongs to another cluster")

// A position is where a watch resumes, and what the nodes have said about resuming there.
type position struct {
	after   uint64 // index of the last event; 0 is the present
	cluster string // whose log after refers to; "" if unknown

	last     error    // what ended the last attempt
	failures int      // consecutive attempts without a stream
	offers   []uint64 // where the nodes that lack the next event can resume instead
	skipped  bool     // after is such an offer, and no stream has started there yet
}

// enter checks that an event comes from the same cluster as the previous ones. If not, it moves to
// the start of the new cluster's log and returns errOtherCluster.
func (p *position) enter(cluster string, stderr io.Writer) error {
	if cluster == "" || p.cluster == "" || cluster == p.cluster {
		p.cluster = cluster
		return nil
	}
	fmt.Fprintln(stderr,
		"lockd: the cluster was replaced, so events might be missing: continuing with its oldest event")
	p.after, p.cluster = 1, cluster
	return errOtherCluster
}

// record notes the outcome of an attempt to stream from one node.
func (p *position) record(streamed bool, err error) {
	p.last = err
	if streamed {
		p.failures = 0
		p.offers = nil
		p.skipped = false
		return
	}
	p.failures++
	if compacted, is := errors.AsType[*backend.CompactedError](err); is {
		p.offers = append(p.offers, uint64(compacted.Oldest))
	}
}

// skipGap reports whether any node has responded that it lacks the next event. Once all nodes have
// been tried, it moves to the oldest event that any of them has. A busy cluster discards that event
// before it can be requested, so a second gap in a row moves to the present.
func (p *position) skipGap(nodes int, stderr io.Writer) (gap bool) {
	if len(p.offers) == 0 || p.failures < nodes {
		return len(p.offers) > 0
	}
	next, with := uint64(0), "new events"
	if known := slices.DeleteFunc(p.offers, func(o uint64) bool { return o == 0 }); len(known) > 0 && !p.skipped {
		next, with = slices.Min(known), "the oldest event"
	}
	fmt.Fprintf(stderr, "lockd: no node has the events after %d, so some are missing: continuing with %s\n",
		p.after, with)
	*p = position{after: next, skipped: true}
	return true
}
