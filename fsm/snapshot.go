package fsm

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"math"

	"github.com/lockd-io/lockd/fsm/keyspace"
)

// A snapshot is a magic number, a version, and records (length u32, kind, body). The last record
// counts the preceding ones, and is followed by a CRC-32C of everything before it. Tables are in
// key order and derived state is omitted, so equal states produce equal bytes.
const (
	snapshotMagic = "lockdsnp" // FormatVersion follows
	// recordSizeMax fits the largest record: a session with a full window of keyspace responses,
	// each encoded in less than twice ResponseSizeMax. Its events take less than 64 MiB, even if
	// all WaitersMax waits were on its behalf and all were granted and lost. Such a
	// session has no keyspace responses, which leaves room for its recalls.
	recordSizeMax = WindowSize*2*keyspace.ResponseSizeMax + 64<<20
	// recordPart is how far a reader allocates ahead of the data it has read.
	recordPart = 1 << 20
)

const (
	_ byte = iota
	recordHeader
	recordSession
	recordLock
	recordGrant
	recordWaiter
	recordTombstone
	// Keyspace records, written only if it was ever used.
	recordKeyspace
	recordPair
	recordLease
	recordKeyEvent
	recordPlaceholder
	recordEnd
	recordStored
	recordAccount
	recordEnded
	recordPostponed
	// LevelSecond.
	recordJob
	recordWaitingRun
	recordDormantLock
	recordStop
	recordGuest
	recordAttachment
	recordDisconnection
	recordListener
	recordListeningWaiter
	recordReserved
	recordManualWaiter
	recordAuditedWaiter
	recordAudit
	recordGaps
	recordCanceledLease
)

// A snapshotWriter buffers records for large writes.
type snapshotWriter struct {
	coder[[]byte]
	w       io.Writer
	sum     uint32
	count   uint64
	written int64
	err     error
}

// WriteTo writes the canonical snapshot of the view.
func (v *View) WriteTo(w io.Writer) (int64, error) {
	sw := &snapshotWriter{w: w}
	sw.out = append(append(sw.out, snapshotMagic...), FormatVersion)
	write(sw, recordHeader, &v.content, codeContent)
	sw.positions = make(map[*identity]uint64, v.accounts.Len())
	for a := range v.accounts.Ascend {
		sw.positions[a.Identity] = uint64(len(sw.positions) + 1)
	}
	writeAll(sw, recordAccount, v.accounts.Ascend, codeAccount)
	writeAll(sw, recordSession, from(v.sessions, &session{id: ReservedSession + 1}), codeSession)
	writeAll(sw, recordEnded, v.ended.Ascend, codeEnded)
	writeAll(sw, recordAttachment, v.attachedSessions, codeAttachment)
	writeAll(sw, recordDisconnection, v.disconnections.Ascend, codeDisconnection)
	writeAll(sw, recordLock, v.locks.active.Ascend, codeLock)
	writeAll(sw, recordDormantLock, v.locks.dormant.Ascend, codeLock)
	writeAll(sw, recordStop, v.allStops, codeStop)
	//fault:snapshot-drops-grants skip
	writeAll(sw, recordGrant, v.grants.Ascend, codeGrant)
	//fault:snapshot-drops-waiters skip
	writeAll(sw, recordWaiter, v.parked.Ascend, codeWaiter)
	writeAll(sw, recordGuest, v.waitingGuests, codeGuest)
	writeAll(sw, recordManualWaiter, v.manualWaiters, codeManualWaiter)
	writeAll(sw, recordListeningWaiter, v.listeningWaiters, codeListeningWaiter)
	writeAll(sw, recordListener, v.listeners.Ascend, codeListener)
	if v.reservedUntil > 0 {
		write(sw, recordReserved, &v.reservedUntil, number)
	}
	if v.audit.periodEnd > 0 {
		writeAll(sw, recordAuditedWaiter, v.auditedWaiters, codeAuditedWaiter)
		write(sw, recordAudit, &v.audit, codeAudit)
	}
	if len(v.gaps) > 0 && v.level >= LevelSecond {
		write(sw, recordGaps, &v.gaps, codeGaps)
	}
	writeAll(sw, recordPostponed, v.backlog.Ascend, codePostponed)
	writeAll(sw, recordTombstone, v.tombstonesByEnd.Ascend, codeTombstone)
	writeAll(sw, recordStored, v.stored.Ascend, codeStoredOf)
	writeAll(sw, recordJob, v.jobs.Ascend, codeJob)
	writeAll(sw, recordWaitingRun, v.waitingRuns, codeWaitingRun)
	if v.space != nil {
		write(sw, recordKeyspace, &v.space.Header, codeHeader)
		writeAll(sw, recordPair, v.space.Pairs, codePairOf)
		writeAll(sw, recordLease, v.space.AllLeases, codeLease)
		writeAll(sw, recordCanceledLease, v.space.CanceledLeases, codeCanceledLease)
		writeAll(sw, recordKeyEvent, func(visit func(*keyspace.Event) bool) { v.space.Events(0, visit) }, codeKeyEvent)
		writeAll(sw, recordPlaceholder, v.placeholders.Ascend, codePlaceholder)
	}
	count := sw.count
	write(sw, recordEnd, &count, number)
	sw.flush()
	sw.out = binary.LittleEndian.AppendUint32(sw.out, sw.sum)
	sw.flush()
	return sw.written, sw.err
}

// writeAll writes a table, until a write fails.
func writeAll[E any, V ~func(*E) bool](sw *snapshotWriter, kind byte, all func(V), code func(*coder[[]byte], *E)) {
	all(func(e *E) bool {
		write(sw, kind, e, code)
		return sw.err == nil
	})
}

func write[E any](sw *snapshotWriter, kind byte, e *E, code func(*coder[[]byte], *E)) {
	start := len(sw.out)
	sw.out = append(sw.out, 0, 0, 0, 0, kind)
	code(&sw.coder, e)
	binary.LittleEndian.PutUint32(sw.out[start:], uint32(len(sw.out)-start-4))
	sw.count++
	if len(sw.out) >= 64<<10 {
		sw.flush()
	}
}

func (sw *snapshotWriter) flush() {
	if sw.err == nil {
		var n int
		sw.sum = crc32.Update(sw.sum, castagnoli, sw.out)
		n, sw.err = sw.w.Write(sw.out)
		sw.written += int64(n)
	}
	sw.out = sw.out[:0]
}

// codeContent codes the fields outside the tables. The level comes first, since the rest can depend
// on it.
func codeContent(x *coder[[]byte], c *content) {
	epoch, counter := c.lastToken.split()
	number(x, &c.level)
	number(x, &epoch)
	number(x, &c.applied)
	number(x, &c.term)
	number(x, &c.now)
	number(x, &c.lastSession)
	number(x, &c.lastGrant)
	number(x, &c.lastWaiter)
	number(x, &counter)
	x.check(epoch <= epochMax && counter < 1<<epochBits)
	if x.reads {
		c.lastToken = epoch.Token(counter)
	}
	fixed(x, &c.chain)
	for i := range c.recent {
		number(x, &c.recent[i].Index)
		fixed(x, &c.recent[i].Hash)
	}
	texts(x, &c.guarded, SpecsMax, NameSizeMax)
	c.recovery.code(x)
	codeReservations(x, &c.reservations)
}

func codeSession(x *coder[[]byte], ss *session) {
	number(x, &ss.id)
	number(x, &ss.incarnation)
	x.secret(&ss.secret)
	x.nonce(&ss.nonce)
	for i := range length(x, &ss.resumes, ResumesKept) {
		x.nonce(&ss.resumes[i])
	}
	x.text(&ss.label, LabelSizeMax)
	codeIdentity(x, &ss.identity)
	number(x, &ss.opened)
	number(x, &ss.ttl)
	number(x, &ss.deadline)
	number(x, &ss.timerAt)
	number(x, &ss.mark)
	number(x, &ss.lastSeq)
	number(x, &ss.seen)
	number(x, &ss.lastEvent)
	x.check(ss.id > 0 && ss.incarnation > 0 && ss.mark > 0)
	ss.window.code(x, ss.mark)
	for i := range length(x, &ss.events, math.MaxInt32) {
		if x.reads {
			ss.events[i] = new(event)
		}
		e := ss.events[i]
		number(x, &e.id)
		number(x, &e.kind)
		number(x, &e.seq)
		e.result.code(x)
		x.check(e.kind == OutcomeGranted || e.kind == OutcomeLoss || e.kind == OutcomeRecall)
	}
}

func (w *window) code(x *coder[[]byte], mark Seq) {
	kept, size := w.kept(mark), w.size() // a restored node must charge the same quota
	number(x, &size)
	x.check(size >= 0 && size <= WindowSize && size&(size-1) == 0)
	if x.reads && !x.bad && size > 0 {
		*w = newWindow(size)
	}
	for i := range length(x, &kept, WindowSize) {
		a := &kept[i]
		number(x, &a.seq)
		fixed(x, &a.hash)
		a.result.code(x)
		x.check(a.seq >= mark && (i == 0 || a.seq > kept[i-1].seq) && (!x.reads || w.latest(a.seq) == nil))
		if x.reads && !x.bad {
			w.put(*a, mark)
		}
	}
}

func codeLock(x *coder[[]byte], l *lock) {
	x.text(&l.name, NameSizeMax)
	number(x, &l.kind)
	number(x, &l.limit)
	x.flag(&l.shown)
	x.flag(&l.named)
}

func codeGrant(x *coder[[]byte], g *grant) {
	codeHolder(x, &g.session, &g.kind, &g.owner)
	number(x, &g.id)
	number(x, &g.seq)
	x.text(&g.name, NameSizeMax)
	number(x, &g.mode)
	number(x, &g.permits)
	number(x, &g.token)
	number(x, &g.since)
	number(x, &g.until)
	t := *g.terms
	codeIdentity(x, &t.identity)
	x.nonce(&t.key)
	if g.session == ReservedSession {
		fixed(x, &t.proof)
	}
	number(x, &t.minUntil)
	number(x, &t.inheritedMin)
	number(x, &t.span)
	if optional(x, &t.guard) {
		number(x, &t.guard.turn)
		number(x, &t.guard.since)
		number(x, &t.guard.until)
		number(x, &t.guard.own)
	}
	number(x, &g.limit)
	if optional(x, &t.former) {
		number(x, &t.former.id)
		number(x, &t.former.seq)
		number(x, &t.former.mode)
		number(x, &t.former.token)
	}
	if x.reads {
		g.terms = t.keep()
	}
}

func codeWaiter(x *coder[[]byte], w *waiter) {
	codeHolder(x, &w.session, &w.kind, &w.owner)
	codeIdentity(x, &w.identity)
	number(x, &w.turn)
	number(x, &w.sender)
	number(x, &w.seq)
	fixed(x, &w.hash)
	number(x, &w.maxHold)
	number(x, &w.minHold)
	number(x, &w.since)
	number(x, &w.deadline)
	x.nonce(&w.key)
	if w.session == ReservedSession {
		fixed(x, &w.proof)
	}
	for i := range length(x, &w.specs, SpecsMax) {
		codeSpec(x, &w.specs[i])
	}
	x.flag(&w.try)
	x.flag(&w.denied)
	number(x, &w.need)
	number(x, &w.converts)
	codeRefs(x, &w.within)
}

func codeHolder(x *coder[[]byte], session *SessionID, kind *holderKind, owner *string) {
	number(x, session)
	number(x, kind)
	x.text(owner, ValueSizeMax)
	x.check(*kind < holderEnd && (*session == ReservedSession || *kind == holderClient))
}

func codeTombstone(x *coder[[]byte], m *tombstone) {
	number(x, &m.session)
	x.nonce(&m.key)
	number(x, &m.until)
}

func codePlaceholder(x *coder[[]byte], t *placeholder) {
	x.text(&t.name, NameSizeMax)
	codeHolder(x, &t.session, &t.kind, &t.owner)
	number(x, &t.turn)
	x.text(&t.key, keyspace.KeySizeMax)
}

func codeHeader(x *coder[[]byte], h *keyspace.Header) {
	signed(x, &h.Dropped)
	signed(x, &h.Resumed)
}

// codePairOf codes a key and its identity.
func codePairOf(x *coder[[]byte], p *keyspace.Pair) {
	codePair(x, p)
	codeIdentity(x, &p.Owner)
}

func codeLease(x *coder[[]byte], l *keyspace.Lease) {
	codeIdentity(x, &l.Owner)
	signed(x, &l.ID)
	signed(x, &l.TTL)
	signed(x, &l.End)
	signed(x, &l.Noted)
	number(x, &l.Creator)
}

func codeCanceledLease(x *coder[[]byte], l *keyspace.Lease) { signed(x, &l.ID) }

func codeKeyEvent(x *coder[[]byte], e *keyspace.Event) {
	signed(x, &e.Revision)
	number(x, &e.Order) // a revision can delete all keys
	if optional(x, &e.Pair) {
		codePair(x, e.Pair)
	}
	if optional(x, &e.Before) {
		codePair(x, e.Before)
	}
}
