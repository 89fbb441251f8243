package rafttransport

import (
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
	"github.com/lockd-io/lockd/internal/wait"
)

// Goroutines of hashicorp/raft compose a leader's messages: they read the commit index, then the
// previous entry, then the entries, one at a time. Meanwhile the main loop may learn of the next
// leader and replace the end of the log by that leader's entries. The message then has one leader's
// previous entry and the next leader's entries, which no log ever had in this order. A node that
// has not heard of the next leader accepts it, can win an election with that log, and overwrites an
// acknowledged entry (hashicorp/raft#119).
//
// So a leaderSender checks that this node leads in the message's term, after the message is
// composed and before any of it is sent. That is enough, without a lock:
//
//  1. While a node leads in term T, no entry of its log is replaced by another one. It appends entries, and drops those that a snapshot
//     covers. Its commit index holds for that log.
//  2. The main loop first ends the leadership, then adopts a later term, and only then changes the log. It never leads in term T again.
//  3. The check reads the state first, and then the term. If the node led, and its term afterwards is still T, it led in term T when the
//     state was read. All reads of the log were before that, by a goroutine that the leadership of term T has started. By 1 and 2, they read
//     one log, and the message is what the leader of term T has to say.
//  4. What happens after the check makes no difference to the receiver: it might as well be the network that delays a correct message. Raft
//     allows for that: a receiver with a later term rejects it.
//
// A snapshot has committed entries only, and stays correct. But its receiver neither votes nor
// follows another leader until it has all of it, so that a deposed leader stops in the middle. Vote
// requests need no check: the main loop itself reads the log for them.

// A leader whose disk stalls commits little or nothing, and its heartbeats would keep the others
// from replacing it. So it sends neither heartbeats nor entries until the disk has written, and for
// silenceTimeouts afterwards. By then, all others have missed it, and elect one of them if they
// can. A shorter silence might end just before that, at each write. The node continues to run: it
// may be needed for a quorum.

// errDeposed is the error for a message that was not sent, because this node does not lead in its term, or no longer.
const errDeposed = hashilog.Expected("this node no longer leads in the term of the message")

const (
	// stallInterval is how often a leader that waits for its disk checks it.
	stallInterval = 20 * time.Millisecond
	// silenceTimeouts is how many heartbeat timeouts a leader is silent after a stall. raft's followers wait for up to
	// two, and then need a moment for the election.
	silenceTimeouts = 3
)

// silent reports whether the disk of this node stalls, or has stalled a moment ago.
func (l *streamLayer) silent() bool {
	if l.DiskStalled() {
		l.stalled.Store(int64(time.Since(l.start)))
		return true
	}
	last := l.stalled.Load()
	return last > 0 && time.Since(l.start)-time.Duration(last) < silenceTimeouts*l.HeartbeatTimeout
}

// A leaderSender sends messages of the leader of a term, of every kind, and only while this node leads in that term.
type leaderSender struct {
	*raft.NetworkTransport
	layer *streamLayer
}

func (s leaderSender) check(term uint64) error {
	//fault:deposed-leader-replicates false
	if !s.layer.Leads(term) {
		return errDeposed
	}
	return nil
}

// checkHealthy waits while this node has to be silent, then checks.
func (s leaderSender) checkHealthy(term uint64) error {
	for s.layer.silent() && s.layer.Leads(term) {
		if !wait.For(s.layer.ctx, nil, stallInterval) {
			return raft.ErrTransportShutdown
		}
	}
	return s.check(term)
}

// AppendEntries sends entries, or a heartbeat.
func (s leaderSender) AppendEntries(id raft.ServerID, at raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	if err := s.checkHealthy(q.Term); err != nil {
		return err
	}
	return s.NetworkTransport.AppendEntries(id, at, q, a)
}

// AppendEntriesPipeline opens a pipeline, each message of which is checked.
func (s leaderSender) AppendEntriesPipeline(id raft.ServerID, at raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := s.NetworkTransport.AppendEntriesPipeline(id, at)
	if err != nil {
		return nil, err
	}
	return checkedPipeline{p, s}, nil
}

type checkedPipeline struct {
	raft.AppendPipeline
	by leaderSender
}

// AppendEntries implements raft.AppendPipeline.
func (p checkedPipeline) AppendEntries(q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if err := p.by.checkHealthy(q.Term); err != nil {
		return nil, err
	}
	return p.AppendPipeline.AppendEntries(q, a)
}

// InstallSnapshot sends a snapshot, and stops in the middle when this node no longer leads.
func (s leaderSender) InstallSnapshot(
	id raft.ServerID, at raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, data io.Reader,
) error {
	if err := s.check(q.Term); err != nil {
		return err
	}
	return s.NetworkTransport.InstallSnapshot(id, at, q, a, checkedReader{data, s, q.Term})
}

type checkedReader struct {
	io.Reader
	by   leaderSender
	term uint64
}

func (r checkedReader) Read(b []byte) (int, error) {
	if err := r.by.check(r.term); err != nil {
		return 0, err
	}
	return r.Reader.Read(b)
}

// TimeoutNow tells a successor to campaign. raft's message has no term: it is the one in which the transfer has begun.
func (s leaderSender) TimeoutNow(
	id raft.ServerID, at raft.ServerAddress, term uint64, q *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse,
) error {
	if err := s.check(term); err != nil {
		return err
	}
	return s.NetworkTransport.TimeoutNow(id, at, q, a)
}
