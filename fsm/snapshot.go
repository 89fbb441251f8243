package fsm

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"math"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/credential"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// A snapshot is a magic number, a version, and records (length u32, kind, body). The last record
// counts the preceding ones, and is followed by a CRC-32C of everything before it. Tables are in
// key order and derived state is omitted, so equal states produce equal bytes.
const (
	snapshotMagic = "lockdsnp" // api.FormatVersion follows
	// recordSizeMax fits the largest record: a session with a full window of keyspace responses,
	// each encoded in less than twice ResponseSizeMax. Its events take less than 64 MiB, even if
	// all WaitersMax waits were on its behalf and all were granted and lost. Such a
	// session has no keyspace responses, which leaves room for its recalls.
	recordSizeMax = api.WindowSize*2*keyspace.ResponseSizeMax + 64<<20
	// recordPart is how far a reader allocates ahead of the data it has read.
	recordPart = 64 << 10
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
	recordJob
	recordWaitingRun
	recordGuest
	recordAttachment
	recordDisconnection
	recordListener
	recordListeningWaiter
	recordManualWaiter
	recordAuditedWaiter
	recordAudit
	recordGaps
	recordCanceledLease
	recordWindDown
	recordTraces
	recordPresenceUpdate // from api.LevelSkipsAll
	recordTicket         // from api.LevelParks
)

// A snapshotWriter buffers records for large writes.
type snapshotWriter struct {
	codec.Coder[[]byte]
	w       io.Writer
	sum     uint32
	count   uint64
	written int64
	err     error
}

// WriteTo writes the canonical snapshot of the view.
func (v *View) WriteTo(w io.Writer) (int64, error) {
	ids := v.numberIdentities()
	return v.write(w, ids, secretCoders{ids.codeSession, ids.codeGrant, ids.codeWaiter, jobs.Code[[]byte]})
}

func (v *View) write(w io.Writer, ids *identityTable, code secretCoders) (int64, error) {
	sw := &snapshotWriter{w: w}
	sw.Out = api.AppendFormat(append(sw.Out, snapshotMagic...))
	write(sw, recordHeader, &v.content, codeContent)
	writeAll(sw, recordAccount, v.accounts.Ascend, codeAccount)
	writeAll(sw, recordSession, from(v.sessions, &session{id: api.ReservedSession + 1}), code.session)
	writeAll(sw, recordEnded, v.ended.Ascend, codeEnded)
	writeAll(sw, recordAttachment, v.attachedSessions, codeAttachment)
	writeAll(sw, recordDisconnection, v.disconnections.Ascend, codeDisconnection)
	writeAll(sw, recordPresenceUpdate, v.presenceUpdates.Ascend, codePresenceUpdate)
	writeAll(sw, recordLock, v.locks.Ascend, codeLock)
	//fault:snapshot-drops-grants skip
	writeAll(sw, recordGrant, v.grants.Ascend, code.grant)
	//fault:snapshot-drops-tickets skip
	writeAll(sw, recordTicket, v.tickets.Ascend, codeTicket)
	//fault:snapshot-drops-waiters skip
	writeAll(sw, recordWaiter, v.parked.Ascend, code.waiter)
	writeAll(sw, recordGuest, v.waitingGuests, codeGuest)
	writeAll(sw, recordManualWaiter, v.manualWaiters, codeManualWaiter)
	writeAll(sw, recordListeningWaiter, v.listeningWaiters, codeWaiterRef)
	writeAll(sw, recordListener, v.listeners.Ascend, codeListener)
	if v.audit.periodEnd > 0 {
		writeAll(sw, recordAuditedWaiter, v.auditedWaiters, codeWaiterRef)
		write(sw, recordAudit, &v.audit, codeAudit)
	}
	if len(v.gaps) > 0 {
		write(sw, recordGaps, &v.gaps, codeGaps)
	}
	if v.winding.begun {
		write(sw, recordWindDown, &v.winding, codeWindDown)
	}
	if len(v.traces.recent) > 0 {
		write(sw, recordTraces, &v.traces, codeTraces)
	}
	writeAll(sw, recordPostponed, v.backlog.Ascend, codePostponed)
	writeAll(sw, recordTombstone, v.tombstonesByEnd.Ascend, codeTombstone)
	writeAll(sw, recordStored, v.stored.Ascend, ids.codeStoredOf)
	writeAll(sw, recordJob, v.jobs.Ascend, code.job)
	writeAll(sw, recordWaitingRun, v.waitingRuns, codeWaitingRun)
	if v.space != nil {
		write(sw, recordKeyspace, &v.space.Header, codeHeader)
		writeAll(sw, recordPair, v.space.Pairs, ids.codePairOf)
		writeAll(sw, recordLease, v.space.AllLeases, ids.codeLease)
		writeAll(sw, recordCanceledLease, v.space.CanceledLeases, codeCanceledLease)
		writeAll(sw, recordKeyEvent, func(visit func(*keyspace.Event) bool) { v.space.Events(0, visit) }, codeKeyEvent)
		writeAll(sw, recordPlaceholder, v.placeholders.Ascend, codePlaceholder)
	}
	count := sw.count
	write(sw, recordEnd, &count, codec.Number)
	sw.flush()
	sw.Out = binary.LittleEndian.AppendUint32(sw.Out, sw.sum)
	sw.flush()
	return sw.written, sw.err
}

// writeAll writes a table, until a write fails.
func writeAll[E any, V ~func(*E) bool](
	sw *snapshotWriter, kind byte, all func(V), code func(*codec.Coder[[]byte], *E),
) {
	all(func(e *E) bool {
		write(sw, kind, e, code)
		return sw.err == nil
	})
}

func write[E any](sw *snapshotWriter, kind byte, e *E, code func(*codec.Coder[[]byte], *E)) {
	start := len(sw.Out)
	sw.Out = append(sw.Out, 0, 0, 0, 0, kind)
	code(&sw.Coder, e)
	binary.LittleEndian.PutUint32(sw.Out[start:], uint32(len(sw.Out)-start-4))
	sw.count++
	if len(sw.Out) >= 64<<10 {
		sw.flush()
	}
}

func (sw *snapshotWriter) flush() {
	if sw.err == nil {
		var n int
		sw.sum = crc32.Update(sw.sum, codec.Castagnoli, sw.Out)
		n, sw.err = sw.w.Write(sw.Out)
		sw.written += int64(n)
	}
	sw.Out = sw.Out[:0]
}

// codeContent codes the fields outside the tables. The level comes first, since the rest can depend
// on it.
func codeContent(x *codec.Coder[[]byte], c *content) {
	codec.Number(x, &c.level)
	codec.Number(x, &c.applied)
	codec.Number(x, &c.term)
	codec.Number(x, &c.now)
	codec.Number(x, &c.lastSession)
	codec.Number(x, &c.lastGrant)
	codec.Number(x, &c.lastWaiter)
	codec.Number(x, &c.lastToken)
	x.Check(c.lastToken <= math.MaxInt64)
	codec.Number(x, &c.floor)
	x.Check(c.floor <= c.lastToken)
	x.Flag(&c.used)
	codec.Fixed(x, &c.chain)
	for i := range c.recent {
		codec.Number(x, &c.recent[i].Index)
		codec.Fixed(x, &c.recent[i].Hash)
	}
	c.recovery.code(x)
	codeReservations(x, &c.reservations)
}

func (ids *identityTable) codeSession(x *codec.Coder[[]byte], ss *session) {
	codec.Number(x, &ss.id)
	x.Flag(&ss.fenced)
	x.Bytes(ss.secret[:])
	api.CodeNonce(x, &ss.nonce)
	x.Text(&ss.label, api.LabelSizeMax)
	ids.codeIdentity(x, &ss.identity)
	codec.Number(x, &ss.opened)
	codec.Number(x, &ss.ttl)
	codec.Number(x, &ss.deadline)
	codec.Number(x, &ss.timerAt)
	codec.Number(x, &ss.mark)
	codec.Number(x, &ss.lastSeq)
	codec.Number(x, &ss.seen)
	codec.Number(x, &ss.lastEvent)
	x.Check(ss.id > 0 && ss.mark > 0)
	ss.window.code(x, ss.mark)
	for i := range codec.Length(x, &ss.events, math.MaxInt32) {
		if x.Reads {
			ss.events[i] = new(event)
		}
		e := ss.events[i]
		codec.Number(x, &e.id)
		codec.Number(x, &e.kind)
		codec.Number(x, &e.seq)
		api.CodeResult(x, &e.result)
		x.Check(e.kind == api.OutcomeGranted || e.kind == api.OutcomeLoss || e.kind == api.OutcomeRecall)
	}
}

func (w *window) code(x *codec.Coder[[]byte], mark api.Seq) {
	kept, size := w.kept(mark), w.size() // a restored node must charge the same quota
	codec.Number(x, &size)
	x.Check(size >= 0 && size <= api.WindowSize && size&(size-1) == 0)
	if x.Reads && !x.Bad && size > 0 {
		*w = newWindow(size)
	}
	for i := range codec.Length(x, &kept, api.WindowSize) {
		a := &kept[i]
		codec.Number(x, &a.seq)
		codec.Fixed(x, &a.hash)
		api.CodeResult(x, &a.result)
		x.Check(a.seq >= mark && (i == 0 || a.seq > kept[i-1].seq) && (!x.Reads || w.latest(a.seq) == nil))
		if x.Reads && !x.Bad {
			w.put(a, mark)
		}
	}
}

func codeLock(x *codec.Coder[[]byte], l *lock) {
	x.Text(&l.name, api.NameSizeMax)
	codec.Number(x, &l.kind)
	codec.Number(x, &l.limit)
	x.Flag(&l.shown)
	x.Flag(&l.named)
}

func (ids *identityTable) codeGrant(x *codec.Coder[[]byte], g *grant) {
	codeHolder(x, &g.session, &g.kind, &g.owner)
	codec.Number(x, &g.id)
	codec.Number(x, &g.seq)
	x.Text(&g.name, api.NameSizeMax)
	codec.Number(x, &g.mode)
	codec.Number(x, &g.permits)
	codec.Number(x, &g.token)
	codec.Number(x, &g.since)
	codec.Number(x, &g.until)
	t := *g.terms
	ids.codeIdentity(x, &t.identity)
	api.CodeNonce(x, &t.key)
	if g.session == api.ReservedSession {
		credential.Code(x, &t.proof)
		codec.Number(x, &t.doubt)
		x.Check(t.doubt <= doubtOneAttempt)
	}
	codec.Number(x, &t.minUntil)
	codec.Number(x, &t.inheritedMin)
	codec.Number(x, &t.span)
	codec.Number(x, &g.limit)
	if codec.Optional(x, &t.former) {
		codec.Number(x, &t.former.id)
		codec.Number(x, &t.former.seq)
		codec.Number(x, &t.former.mode)
		codec.Number(x, &t.former.token)
	}
	if x.Reads {
		g.terms = ids.terms.keep(t)
	}
}

func (ids *identityTable) codeWaiter(x *codec.Coder[[]byte], w *waiter) {
	codeHolder(x, &w.session, &w.kind, &w.owner)
	ids.codeIdentity(x, &w.identity)
	codec.Number(x, &w.turn)
	codec.Number(x, &w.sender)
	codec.Number(x, &w.seq)
	codec.Fixed(x, &w.hash)
	codec.Number(x, &w.maxHold)
	codec.Number(x, &w.minHold)
	codec.Number(x, &w.since)
	codec.Number(x, &w.deadline)
	api.CodeNonce(x, &w.key)
	if w.session == api.ReservedSession {
		codec.Fixed(x, &w.proof)
	}
	for i := range codec.Length(x, &w.specs, api.SpecsMax) {
		api.CodeSpec(x, &w.specs[i])
	}
	codec.Number(x, &w.need)
	codec.Number(x, &w.converts)
	api.CodeRefs(x, &w.within)
}

// codeWaiterRef identifies a waiter with a flag that its record omits, since few need it.
func codeWaiterRef(x *codec.Coder[[]byte], w *waiter) {
	codec.Number(x, &w.sender)
	codec.Number(x, &w.seq)
}

func codeHolder(x *codec.Coder[[]byte], session *api.SessionID, kind *holderKind, owner *string) {
	codec.Number(x, session)
	codec.Number(x, kind)
	x.Text(owner, api.ValueSizeMax)
	x.Check(*kind < holderEnd && (*session == api.ReservedSession || *kind == holderClient))
}

func codeTombstone(x *codec.Coder[[]byte], m *tombstone) {
	codec.Number(x, &m.session)
	api.CodeNonce(x, &m.key)
	codec.Number(x, &m.until)
}

func codePlaceholder(x *codec.Coder[[]byte], t *placeholder) {
	x.Text(&t.name, api.NameSizeMax)
	codeHolder(x, &t.session, &t.kind, &t.owner)
	codec.Number(x, &t.turn)
	x.Text(&t.key, keyspace.KeySizeMax)
}

func codeHeader(x *codec.Coder[[]byte], h *keyspace.Header) {
	codec.Signed(x, &h.Dropped)
	codec.Signed(x, &h.Resumed)
}

// codePairOf codes a key and its identity.
func (ids *identityTable) codePairOf(x *codec.Coder[[]byte], p *keyspace.Pair) {
	codePair(x, p)
	ids.codeIdentity(x, &p.Owner)
}

func (ids *identityTable) codeLease(x *codec.Coder[[]byte], l *keyspace.Lease) {
	ids.codeIdentity(x, &l.Owner)
	codec.Signed(x, &l.ID)
	codec.Signed(x, &l.TTL)
	codec.Signed(x, &l.End)
	codec.Signed(x, &l.Noted)
	codec.Number(x, &l.Creator)
}

func codeCanceledLease(x *codec.Coder[[]byte], l *keyspace.Lease) { codec.Signed(x, &l.ID) }

func codeKeyEvent(x *codec.Coder[[]byte], e *keyspace.Event) {
	codec.Signed(x, &e.Revision)
	codec.Number(x, &e.Order) // a revision can delete all keys
	if codec.Optional(x, &e.Pair) {
		codePair(x, e.Pair)
	}
	if codec.Optional(x, &e.Before) {
		codePair(x, e.Before)
	}
}

// Backups are kept in more places than data directories are, so their reader must not be able to
// act for a holder. A backup is a snapshot with these differences:
//
//   - Sessions and waiters, which no recovery uses, have no secrets and no proofs. They also lack
//     the hashes of their commands, which can be reversed to the proofs in those commands, and
//     there are no tombstones, some of which are derived from secrets.
//   - The proofs of sessionless grants and of runs, which a recovery keeps, are salted hashes.
//
// The values of Redis keys and Terraform locks stay readable, because their clients read them.

// secretCoders code the records that can contain credentials.
type secretCoders struct {
	session func(*codec.Coder[[]byte], *session)
	grant   func(*codec.Coder[[]byte], *grant)
	waiter  func(*codec.Coder[[]byte], *waiter)
	job     func(*codec.Coder[[]byte], *jobs.Job)
}

// WriteBackup is like WriteTo, but writes nothing with which a reader could act for a holder.
// Restore reads the result, which is fit only for a recovery. Equal states write equal backups, so
// that a recovery from a second backup of one disk resumes the first.
func (v *View) WriteBackup(w io.Writer) (int64, error) {
	public := *v
	public.tombstonesByEnd = ordered.New(tombstoneLess)
	b := backupCoder{ids: v.numberIdentities(), chain: v.chain}
	return public.write(w, b.ids, secretCoders{b.codeSession, b.codeGrant, b.codeWaiter, b.codeJob})
}

// A backupCoder encodes records without their credentials.
type backupCoder struct {
	ids   *identityTable
	chain uint64
}

// salt returns a salt that differs between records, backups and clusters.
func (b backupCoder) salt(record uint64) uint64 { return codec.Mix(b.chain, record) }

func (b backupCoder) codeSession(x *codec.Coder[[]byte], ss *session) {
	public := *ss
	//fault:backup-has-secrets skip
	public.secret = api.Secret{}
	public.nonce = api.Nonce{Lo: uint64(ss.id)}
	//fault:backup-has-command-hashes skip
	public.window = window{}
	b.ids.codeSession(x, &public)
}

func (b backupCoder) codeWaiter(x *codec.Coder[[]byte], w *waiter) {
	public := *w
	public.proof, public.hash = 0, 0
	b.ids.codeWaiter(x, &public)
}

func (b backupCoder) codeGrant(x *codec.Coder[[]byte], g *grant) {
	public, t := *g, *g.terms
	//fault:backup-has-proofs skip
	t.proof = t.proof.Hashed(b.salt(uint64(g.id)))
	public.terms = &t
	b.ids.codeGrant(x, &public)
}

func (b backupCoder) codeJob(x *codec.Coder[[]byte], j *jobs.Job) {
	jobs.Code(x, j.WithHashedProofs(b.salt))
}
