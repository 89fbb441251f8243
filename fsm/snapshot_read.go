package fsm

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// snapshotReader reads records from a stream and computes their checksum.
type snapshotReader struct {
	r     *bufio.Reader
	sum   uint32
	count uint64
	buf   []byte
}

func (sr *snapshotReader) read(b []byte) error {
	if _, err := io.ReadFull(sr.r, b); err != nil {
		return fmt.Errorf("%w: truncated snapshot: %w", api.ErrCorrupt, err)
	}
	sr.sum = crc32.Update(sr.sum, codec.Castagnoli, b)
	return nil
}

// record reads the next record. The body is valid until the next call.
func (sr *snapshotReader) record() (kind byte, body []byte, err error) {
	sr.buf = append(sr.buf[:0], 0, 0, 0, 0)
	if err := sr.read(sr.buf); err != nil {
		return 0, nil, err
	}
	n := binary.LittleEndian.Uint32(sr.buf)
	if n < 1 || n > recordSizeMax {
		return 0, nil, fmt.Errorf("%w: snapshot record of %d bytes", api.ErrCorrupt, n)
	}
	sr.buf = sr.buf[:0]
	for left := int(n); left > 0; {
		from, part := len(sr.buf), min(left, recordPart)
		sr.buf = slices.Grow(sr.buf, part)[:from+part]
		if err := sr.read(sr.buf[from:]); err != nil {
			return 0, nil, err
		}
		left -= part
	}
	sr.count++
	return sr.buf[0], sr.buf[1:n], nil
}

// Restore decodes a snapshot and checks all invariants. The error is ErrCorrupt, ErrFormat,
// ErrLevel, or the reader's.
func Restore(from io.Reader) (*State, error) {
	sr := &snapshotReader{r: bufio.NewReaderSize(from, 64<<10)}
	magic := make([]byte, len(snapshotMagic)+api.FormatSize)
	if err := sr.read(magic); err != nil {
		return nil, err
	}
	if string(magic[:len(snapshotMagic)]) != snapshotMagic {
		return nil, fmt.Errorf("%w: not a snapshot", api.ErrCorrupt)
	}
	if err := api.CheckEncodedFormat(magic[len(snapshotMagic):]); err != nil {
		return nil, err
	}
	s := New()
	ids, grants := &identityTable{terms: s.terms}, &grantLoader{s: s}
	x := new(codec.Coder[[]byte])
	for {
		kind, body, err := sr.record()
		if err != nil {
			return nil, err
		}
		*x = codec.Coder[[]byte]{In: body, Reads: true}
		if kind == recordEnd {
			if err := sr.finish(x); err != nil {
				return nil, err
			}
			break
		}
		if level := api.Level((&codec.Coder[[]byte]{In: body}).Uvarint()); sr.count == 1 && kind == recordHeader &&
			level > api.LevelLatest {
			return nil, cmp.Or(sr.skipToEnd(), errLevel(level)) // a flipped bit must not pass for a newer build
		}
		if (kind == recordHeader) != (sr.count == 1) || !s.load(kind, x, ids, grants) || x.Bad || len(x.In) > 0 {
			return nil, fmt.Errorf("%w: snapshot record %d of kind %d", api.ErrCorrupt, sr.count, kind)
		}
	}
	if err := s.Check(); err != nil {
		return nil, fmt.Errorf("%w: %w", api.ErrCorrupt, err)
	}
	return s, nil
}

// skipToEnd verifies the rest of a snapshot without decoding its records.
func (sr *snapshotReader) skipToEnd() error {
	for {
		kind, body, err := sr.record()
		if err != nil {
			return err
		}
		if kind == recordEnd {
			return sr.finish(&codec.Coder[[]byte]{In: body, Reads: true})
		}
	}
}

func (sr *snapshotReader) finish(x *codec.Coder[[]byte]) error {
	if x.Uvarint() != sr.count-1 || x.Bad || len(x.In) > 0 {
		return fmt.Errorf("%w: snapshot is missing records", api.ErrCorrupt)
	}
	spec := sr.sum
	var tail [4]byte
	if err := sr.read(tail[:]); err != nil {
		return err
	}
	if binary.LittleEndian.Uint32(tail[:]) != spec {
		return fmt.Errorf("%w: snapshot checksum mismatch", api.ErrCorrupt)
	}
	if _, err := sr.r.ReadByte(); !errors.Is(err, io.EOF) {
		return errors.Join(fmt.Errorf("%w: trailing data after the snapshot", api.ErrCorrupt), err)
	}
	return nil
}

// load adds one record to the state. It returns false if the record contradicts earlier ones, and
// sets x.Bad if the record is malformed.
func (s *State) load(kind byte, x *codec.Coder[[]byte], ids *identityTable, grants *grantLoader) bool {
	switch kind {
	case recordHeader:
		codeContent(x, &s.content)
		//fault:snapshot-forgets-its-entries skip
		s.lastStamped = s.applied
		return true
	case recordGaps:
		s.gaps = *read(x, codeGaps)
		return len(s.gaps) > 0 && s.gaps[len(s.gaps)-1].To <= s.lastToken
	case recordSession:
		return s.loadSession(read(x, ids.codeSession))
	case recordAccount:
		ids.listed = append(ids.listed, s.quotas.Identify(read(x, codeAccount).Identity.Title()))
		return true
	case recordLock:
		return s.loadLock(read(x, codeLock))
	case recordGrant:
		g := &grant{terms: noTerms}
		ids.codeGrant(x, g)
		return grants.load(g)
	case recordTicket:
		return s.loadTicket(read(x, codeTicket))
	case recordWaiter:
		return s.loadWaiter(read(x, ids.codeWaiter))
	case recordGuest:
		return s.loadGuest(read(x, codeGuest))
	case recordManualWaiter:
		return s.loadManualWaiter(read(x, codeManualWaiter))
	case recordListeningWaiter:
		return s.loadListeningWaiter(read(x, codeWaiterRef))
	case recordListener:
		return s.loadListener(read(x, codeListener))
	case recordAuditedWaiter:
		return s.loadAuditedWaiter(read(x, codeWaiterRef))
	case recordAudit:
		codeAudit(x, &s.audit)
		return true
	case recordWindDown:
		codeWindDown(x, &s.winding)
		return true
	case recordTraces:
		codeTraces(x, &s.traces)
		return len(s.traces.recent) > 0
	case recordTombstone:
		return s.loadTombstone(read(x, codeTombstone))
	case recordEnded:
		e := read(x, codeEnded)
		_, twice := s.ended.ReplaceOrInsert(e)
		return !twice && e.id <= s.lastSession && s.session(e.id) == nil
	case recordAttachment:
		return s.loadAttachment(read(x, codeAttachment))
	case recordDisconnection:
		return !s.addDisconnection(read(x, codeDisconnection))
	case recordPresenceUpdate:
		return s.loadPresenceUpdate(read(x, codePresenceUpdate))
	case recordPostponed:
		return !s.addPostponed(read(x, codePostponed))
	case recordStored:
		return !s.putStored(read(x, ids.codeStoredOf))
	case recordJob:
		return s.jobTable.Load(read(x, jobs.Code))
	case recordWaitingRun:
		return s.loadWaitingRun(read(x, codeWaitingRun))
	}
	return s.loadKeyspace(kind, x, ids)
}

// loadKeyspace is load for the records of the keyspace.
func (s *State) loadKeyspace(kind byte, x *codec.Coder[[]byte], ids *identityTable) bool {
	switch kind {
	case recordKeyspace:
		return s.space.LoadHeader(*read(x, codeHeader))
	case recordPair:
		return s.space.LoadPair(read(x, ids.codePairOf))
	case recordLease:
		return s.space.LoadLease(read(x, ids.codeLease))
	case recordCanceledLease:
		return s.space.Cancel(read(x, codeCanceledLease).ID)
	case recordKeyEvent:
		e := read(x, codeKeyEvent)
		if e.Pair != nil {
			e.Pair = s.space.Shared(e.Pair)
		}
		return s.space.LoadEvent(e)
	case recordPlaceholder:
		_, twice := s.placeholders.ReplaceOrInsert(read(x, codePlaceholder))
		return !twice
	}
	return false
}

func read[E any](x *codec.Coder[[]byte], code func(*codec.Coder[[]byte], *E)) *E {
	e := new(E)
	code(x, e)
	return e
}

func (s *State) loadSession(ss *session) bool {
	if _, known := s.opens[ss.nonce]; known || s.session(ss.id) != nil {
		return false
	}
	s.putSession(ss)
	s.quotas.Add(ss.identity, quota.Sessions, 1)
	s.quotas.Add(ss.identity, quota.Grants, len(ss.events))
	s.quotas.Add(ss.identity, quota.Responses, ss.window.charged())
	s.opens[ss.nonce] = ss.id
	ss.timer = s.timers.add(ss.timerAt, timerSession, uint64(ss.id), ss.id)
	return true
}

func (s *State) loadLock(l *lock) bool {
	twice := s.putLock(l)
	return !twice && (l.kind == api.KindSemaphore) == (l.limit > 0)
}

// A grantLoader loads a snapshot's grants, which follow all of its locks.
type grantLoader struct {
	s *State
	// locks indexes s.locks. Grants are not ordered by name, so a search of the tree would miss the
	// cache at each step.
	locks map[string]*lock
	last  *grant // the rows of a grant are consecutive, and share a timer
}

func (gl *grantLoader) load(g *grant) bool {
	s := gl.s
	if gl.last == nil {
		gl.locks = make(map[string]*lock, s.locks.Len())
		for l := range s.locks.Ascend {
			gl.locks[l.name] = l
		}
	}
	if gl.last != nil && gl.last.ref() == g.ref() {
		g.timer = gl.last.timer
	} else if g.until > 0 {
		gl.growTimers()
		g.timer = s.timers.add(g.until, timerGrant, uint64(g.id), g.session)
	}
	gl.last = g
	l := gl.locks[g.name]
	return l != nil && s.isKnown(g.session) && s.loadGrant(g, l)
}

// growTimers doubles a full heap, but by no more than the remaining locks are likely to need.
// Growing by a quarter, as append does, would leave four times the heap's size as garbage.
func (gl *grantLoader) growTimers() {
	s := gl.s
	if remaining := s.locks.Len() - s.grants.Len(); len(s.timers) == cap(s.timers) && remaining > 0 {
		s.timers = slices.Grow(s.timers, min(len(s.timers), remaining))
	}
}

// loadGrant adds a row to its lock, and reports whether it is new.
func (s *State) loadGrant(g *grant, l *lock) bool {
	if g.key != (api.Nonce{}) {
		s.keys[g.idempotencyKey()] = g.id
	}
	g.name = l.name // share the string
	by := g.holder()
	if again := s.ownHold(l, &by); again == nil {
		l.take(g.mode, g.permits, g.limit)
	} else {
		g.join(again)
	}
	l.grants++
	if ss := s.session(g.session); ss != nil {
		ss.grants++
	}
	l.holders.put(g)
	s.quotas.Add(g.identity, quota.Grants, 1)
	s.quotas.Add(g.identity, quota.KeyBytes, g.valueSize())
	_, twice := s.grants.ReplaceOrInsert(g)
	return !twice
}

func (s *State) loadWaiter(w *waiter) bool {
	for i := range w.specs {
		spec := &w.specs[i]
		if l := s.lock(spec.Name); l == nil || l.kindOf(spec.Mode) != spec.Kind || spec.Validate().Status != 0 {
			return false
		}
	}
	if (w.sender == api.ReservedSession) != (w.kind == holderKey) || !s.isKnown(w.sender) || !s.isKnown(w.session) ||
		s.waiter(w.sender, w.seq) != nil || len(w.specs) == 0 {
		return false
	}
	s.enqueue(w)
	return true
}

func (s *State) loadTombstone(m *tombstone) bool {
	if s.tombstones[m.idempotencyKey] != nil || !m.key.IsRemembered() || s.tombstonesByEnd.Len() >= TombstonesMax {
		return false
	}
	s.tombstones[m.idempotencyKey] = m
	s.tombstonesByEnd.ReplaceOrInsert(m)
	return true
}
