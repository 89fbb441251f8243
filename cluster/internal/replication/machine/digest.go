package machine

import (
	"context"
	"fmt"
	"hash/crc64"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
)

// The outcome hash misses a state difference that has had no effect yet, such as a snapshot
// restored without one of its locks, or corrupted memory. Such a node's outcomes would differ only
// after it had granted that lock to another client. So all nodes periodically compute a digest of
// the whole state at the same index and compare them. A node stops if a quorum agrees on a
// different digest. Without a quorum it only logs, since the digests themselves might be at fault.

const (
	// digestEvery is the machine time between digests. A digest runs in the background and costs as
	// much as writing a snapshot.
	digestEvery = time.Minute
	// digestsKept is how many digests are retained for slower nodes.
	digestsKept = 8
	// digestRounds is how many times a node asks for the other nodes' digests, which might not be
	// ready yet.
	digestRounds = 5
)

var digestTable = crc64.MakeTable(crc64.ECMA)

// freezeLocked captures the state if a digest is due. before is the machine time before the last
// entry. The choice depends only on the log, so all nodes pick the same entries.
func (m *Machine) freezeLocked(before api.Instant) {
	every := api.Instant(m.DigestEvery)
	if m.state.Now()/every == before/every {
		return
	}
	select {
	case m.frozen <- m.state.View():
	default: // the previous digest is still running; skip this one
	}
}

// DigestAt returns the state digest at index i, if this node has one.
func (m *Machine) DigestAt(i api.Index) (digest uint64, known bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	at := slices.IndexFunc(m.digests, func(c fsm.Check) bool { return c.Index == i })
	if at < 0 {
		return 0, false
	}
	return m.digests[at].Hash, true
}

// Audit computes digests of this node's state and compares them with the other voters' until ctx
// ends.
func (m *Machine) Audit(ctx context.Context, voters Voters) {
	var audits sync.WaitGroup
	defer audits.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case view := <-m.frozen:
			if len(voters.IDs()) <= 1 {
				continue
			}
			err := fsmbug.Catch("writing a digest", func() error {
				own := m.digest(view)
				audits.Go(func() { m.audit(ctx, voters, own) })
				return nil
			})
			if err != nil {
				m.RequestSnapshot() // which fails in the same way, and reports it
			}
		}
	}
}

// digest computes and records the digest of view.
func (m *Machine) digest(view *fsm.View) fsm.Check {
	sum := crc64.New(digestTable)
	_, _ = view.WriteTo(sum) // writing to a hash never fails
	own := fsm.Check{Index: view.Applied(), Hash: sum.Sum64()}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.digests = append(m.digests, own)
	if len(m.digests) > digestsKept {
		m.digests = slices.Delete(m.digests, 0, 1)
	}
	return own
}

// audit polls the other voters for their digests at the same index until a quorum agrees.
func (m *Machine) audit(ctx context.Context, voters Voters, own fsm.Check) {
	by := make(map[uint64][]string) // voters by digest
	asked := map[string]bool{voters.Self: true}
	ids := voters.IDs()
	if slices.Contains(ids, voters.Self) {
		by[own.Hash] = []string{voters.Self}
	}
	for round := 0; round < digestRounds && ctx.Err() == nil; round++ {
		for _, id := range ids {
			if asked[id] {
				continue
			}
			digest, err := voters.Digest(ctx, id, own.Index)
			if err != nil {
				continue
			}
			asked[id], by[digest] = true, append(by[digest], id)
			if len(by[digest]) <= len(ids)/2 {
				continue
			}
			//fault:divergence-ignored false
			if digest != own.Hash {
				m.Fail(fmt.Errorf("%w: the state after entry %d has digest %016x here and %016x on %s",
					failure.ErrDiverged, own.Index, own.Hash, digest, strings.Join(by[digest], ", ")))
			}
			return
		}
		wait.For(ctx, nil, pollTimeout)
	}
	if len(by) > 1 {
		m.Logger.Error("node states differ, and no quorum agrees", "index", own.Index, "digests", by)
	}
}
