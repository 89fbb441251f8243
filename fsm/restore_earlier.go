package fsm

import (
	"bufio"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/earlier"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
)

// A Conversion describes what a backup of an earlier format has beyond the state that was converted
// from it.
type Conversion struct {
	Format string // as in errors, such as "1-5c91d3"
	earlier.Counts
	// Uncarried are the prefix locks without a session. The state lacks them, although their
	// holders still rely on them.
	Uncarried []Carried
	// Guarded are the prefixes of the names that the old cluster also locked in a Redis server.
	Guarded []string
	// HistoryTrimmed means that the oldest runs of jobs, or their output, exceed today's limits.
	HistoryTrimmed bool
}

// IsEarlierBackup reports whether the version in a backup's first line is one for RestoreEarlier.
func IsEarlierBackup(version uint64) bool { return earlier.IsBackup(version) }

// RestoreEarlier is Restore for the snapshot in a backup of an earlier format. The state has only
// what a recovery keeps or waits for, at the first feature level. The error is ErrCorrupt, the
// reader's, or ErrFormat if the snapshot is intact but cannot be converted.
func RestoreEarlier(from io.Reader) (*State, *Conversion, error) {
	sr := &snapshotReader{r: bufio.NewReaderSize(from, 64<<10)}
	version, err := sr.earlierVersion()
	if err != nil {
		return nil, nil, err
	}
	d, err := sr.decodeEarlier(earlier.FormatOf(version))
	if err != nil {
		return nil, nil, err
	}
	unconvertible := func(why error) error {
		return fmt.Errorf("%w, and cannot convert it: %v", api.CheckFormat(version), why)
	}
	c, err := d.Contents()
	if err != nil {
		return nil, nil, unconvertible(err)
	}
	s, history := NewAt(api.LevelFirst), sizeOfHistory(slices.Values(c.Jobs))
	if err := s.loadEarlier(c); err != nil {
		return nil, nil, unconvertible(err)
	}
	conversion := &Conversion{
		Format: api.FormatName(version), Counts: c.Counts, Guarded: c.Guarded,
		HistoryTrimmed: sizeOfHistory(func(visit func(*jobs.Job) bool) { s.jobs.Ascend(visit) }) < history,
	}
	for _, h := range c.Prefixes {
		conversion.Uncarried = append(conversion.Uncarried, carriedFrom(h).describe())
	}
	return s, conversion, nil
}

// earlierVersion reads the start of a snapshot. Before FormatNumber, a version had one byte.
func (sr *snapshotReader) earlierVersion() (uint64, error) {
	start := make([]byte, len(snapshotMagic)+1)
	if err := sr.read(start); err != nil {
		return 0, err
	}
	if string(start[:len(snapshotMagic)]) != snapshotMagic {
		return 0, fmt.Errorf("%w: not a snapshot", api.ErrCorrupt)
	}
	version := uint64(start[len(snapshotMagic)])
	if version == api.FormatNumber {
		var hash [api.FormatSize - 1]byte
		if err := sr.read(hash[:]); err != nil {
			return 0, err
		}
		version |= uint64(hash[0])<<8 | uint64(hash[1])<<16 | uint64(hash[2])<<24
	}
	switch {
	case version == api.FormatVersion:
		return 0, fmt.Errorf("%w: the snapshot is not of an earlier format", api.ErrCorrupt)
	case earlier.FormatOf(version) == 0:
		return 0, api.CheckFormat(version)
	}
	return version, nil
}

// decodeEarlier reads all records, and verifies their checksum. Every format frames them alike.
func (sr *snapshotReader) decodeEarlier(format earlier.Format) (*earlier.Decoder, error) {
	d := earlier.NewDecoder(format)
	for {
		kind, body, err := sr.record()
		if err != nil {
			return nil, err
		}
		if format.IsEnd(kind) {
			return d, sr.finish(&codec.Coder[[]byte]{In: body, Reads: true})
		}
		d.Record(kind, body)
	}
}

// loadEarlier fills a new state, and checks all invariants.
func (s *State) loadEarlier(c *earlier.Contents) error {
	s.now, s.chain, s.recovery.clusters = c.Now, c.Chain, c.Clusters
	s.lastToken, s.floor, s.lastGrant = c.LastToken, c.Floor, c.LastGrant
	for _, v := range c.Values {
		by := s.quotas.Identify(v.Identity)
		s.putStored(&stored{name: v.Name, value: v.Value, token: v.Token, at: s.now, identity: by})
	}
	for _, p := range c.Keys {
		if !s.space.LoadPair(p) {
			return fmt.Errorf("invalid etcd key %q", p.Key)
		}
	}
	for i := range c.Jobs {
		s.applied++ // so that eviction follows their order
		s.jobTable.Inherit(c.Jobs[i : i+1])
	}
	s.applied = c.Applied
	for _, h := range c.Holds {
		s.carry([]*carriedHold{carriedFrom(h)})
	}
	s.recovery.graceEnd = s.now // from which their spans count
	s.timeCarriedHolds()

	// The state has no sessions or waiters. A grace period makes LongestLease count them.
	longest := c.Lease
	for _, span := range c.Spans {
		if span <= coveredSpanMax {
			longest = max(longest, span)
		}
	}
	s.recovery.graceEnd = s.now.Add(longest)
	return s.Check()
}

// sizeOfHistory returns a number that falls if a run or its output is removed.
func sizeOfHistory(all iter.Seq[*jobs.Job]) (size int) {
	for j := range all {
		for _, r := range j.Runs {
			size += 1 + len(r.Output)
		}
	}
	return size
}

func carriedFrom(h earlier.Hold) *carriedHold {
	carried := &carriedHold{
		spec: h.Spec, kind: holderClient, owner: h.Owner, identity: h.Identity, id: h.ID, token: h.Token, key: h.Key,
		proof: h.Proof, span: min(h.Span, api.KeyTTLMax),
	}
	if h.IsValue {
		carried.kind = holderValue
	}
	return carried
}
