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
	"github.com/lockd-io/lockd/internal/wait"
)

// The hash of outcomes does not show a state that differs without any effect so far: a snapshot that was restored without
// one of its locks, or memory that has changed by itself. Such a node would give that lock to somebody else, and only then
// its outcomes would differ. So once in a while all nodes compute the digest of the whole state after the same entry, and
// compare them. A node stops if a majority has one digest and it has another. It does nothing if there is no majority, for
// example because the digests themselves are at fault.

const (
	// digestEvery is the machine time between two digests. One takes as long as writing a snapshot, beside the normal work.
	digestEvery = time.Minute
	// digestsKept are remembered for nodes that are slower.
	digestsKept = 8
	// digestRounds is how often a node asks for the digests of others, which may not have them yet.
	digestRounds = 5
)

var digestTable = crc64.MakeTable(crc64.ECMA)

// freezeLocked keeps the state for a digest if it is time for one. before is machine time before the last entry. That
// follows from the log, so all nodes choose the same entries.
func (m *Machine) freezeLocked(before fsm.Instant) {
	every := fsm.Instant(m.DigestEvery)
	if m.state.Now()/every == before/every {
		return
	}
	select {
	case m.frozen <- m.state.View():
	default: // the last digest is not finished: leave this one out
	}
}

// DigestAt returns the digest of the state after an entry; false if this node has none.
func (m *Machine) DigestAt(i fsm.Index) (digest uint64, known bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	at := slices.IndexFunc(m.digests, func(c fsm.Check) bool { return c.Index == i })
	if at < 0 {
		return 0, false
	}
	return m.digests[at].Hash, true
}

// Audit runs until ctx ends. It computes digests of this node's state and compares them with those of the other voters.
func (m *Machine) Audit(ctx context.Context, voters Voters) {
	var audits sync.WaitGroup
	defer audits.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case view := <-m.frozen:
			if len(voters.IDs()) > 1 {
				own := m.digest(view)
				audits.Go(func() { m.audit(ctx, voters, own) })
			}
		}
	}
}

// digest computes and remembers the digest of a state.
func (m *Machine) digest(view *fsm.View) fsm.Check {
	sum := crc64.New(digestTable)
	_, _ = view.WriteTo(sum) // a hash takes everything
	own := fsm.Check{Index: view.Applied(), Hash: sum.Sum64()}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.digests = append(m.digests, own); len(m.digests) > digestsKept {
		m.digests = slices.Delete(m.digests, 0, 1)
	}
	return own
}

// audit asks the other voters for their digests after the same entry, until a majority has the same one.
func (m *Machine) audit(ctx context.Context, voters Voters, own fsm.Check) {
	by := make(map[uint64][]string) // who has a digest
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
				m.Fail(fmt.Errorf("%w: the state after entry %d has the digest %016x here, and %016x at %s",
					failure.ErrDiverged, own.Index, own.Hash, digest, strings.Join(by[digest], ", ")))
			}
			return
		}
		wait.For(ctx, nil, answersWithin)
	}
	if len(by) > 1 {
		m.Logger.Error("the nodes have different states, and no majority has the same", "index", own.Index, "digests", by)
	}
}
