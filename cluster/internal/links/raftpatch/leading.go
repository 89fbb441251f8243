package raftpatch

import (
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
	"github.com/lockd-io/lockd/internal/wait"
)

// In hashicorp/raft, replication goroutines build a leader's messages: they read the commit index,
// then the previous entry, then the entries, one at a time. Meanwhile the main loop might learn of
// a new leader and overwrite the log's tail with that leader's entries. The message then combines
// one leader's previous entry with the next leader's entries, a sequence that never existed in any
// log. A node that has not learned of the new leader accepts it, can win an election with that log,
// and overwrites an acknowledged entry (hashicorp/raft#119).
//
// A leaderSender therefore checks that this node leads in the message's term, after the message is
// built and before any of it is sent. That suffices without a lock:
//
//   1. While a node leads in term T, none of its log entries is replaced. It only appends entries,
//      and drops those that a snapshot covers. Its commit index is valid for that log.
//   2. The main loop first steps down, then adopts a higher term, and only then changes the log. It
//      never leads in term T again.
//   3. The check reads the state, then the term. If the node was leader and its term is afterwards
//      still T, it led in term T when the state was read. All log reads happened earlier, in a
//      goroutine started during the leadership of term T. By 1 and 2 they saw a single log, so the
//      message is valid for the leader of term T.
//   4. What happens after the check makes no difference to the receiver, because it is equivalent
//      to the network delaying a correct message. Raft allows for that: a receiver with a higher
//      term rejects it.
//
// A snapshot contains only committed entries, and stays correct. But its receiver neither votes nor
// follows another leader until the transfer ends, so a deposed leader aborts it. Vote requests need
// no check, because the main loop itself reads the log for them.

// A leader whose disk stalls commits little or nothing, and its heartbeats would keep the other
// nodes from replacing it. So it sends neither heartbeats nor entries until the write completes,
// and for silenceTimeouts afterwards. By then all followers have timed out, and elect a new leader
// if they can. A shorter silence might end just before that on every write. The node keeps running,
// since it might be needed for a quorum.

// errDeposed is returned for a message that was not sent because this node does not lead in its
// term.
const errDeposed = hashilog.Expected("this node no longer leads in the message's term")

const (
	// stallInterval is how often a stalled leader polls its disk.
	stallInterval = 20 * time.Millisecond
	// silenceTimeouts is the number of heartbeat timeouts for which a leader stays silent after a
	// stall. Raft's followers wait for up to two, and then need time for the election.
	silenceTimeouts = 3
)

// silent reports whether this node's disk is stalled or was stalled recently.
func (l *streamLayer) silent() bool {
	if l.Storage.Stalled() {
		l.stalled.Store(int64(time.Since(l.start)))
		return true
	}
	return l.isRecent(&l.stalled, silenceTimeouts*l.HeartbeatTimeout)
}

// A leaderSender sends all of a leader's messages, but only while this node leads in the message's
// term.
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

// checkHealthy waits while this node must stay silent, because of its disk or because it has made
// way (stall.go). Then it calls check.
func (s leaderSender) checkHealthy(term uint64) error {
	for (s.layer.silent() || s.layer.abandoned.Load() == term) && s.layer.Leads(term) {
		if !wait.For(s.layer.ctx, nil, stallInterval) {
			return raft.ErrTransportShutdown
		}
	}
	return s.check(term)
}

// AppendEntries sends entries or a heartbeat.
func (s leaderSender) AppendEntries(
	id raft.ServerID, at raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse,
) error {
	if err := s.checkHealthy(q.Term); err != nil {
		return err
	}
	return s.NetworkTransport.AppendEntries(id, at, q, a)
}

// AppendEntriesPipeline opens a pipeline that checks every message.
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
func (p checkedPipeline) AppendEntries(
	q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	if err := p.by.checkHealthy(q.Term); err != nil {
		return nil, err
	}
	return p.AppendPipeline.AppendEntries(q, a)
}

// InstallSnapshot sends a snapshot, and aborts if this node loses leadership.
func (s leaderSender) InstallSnapshot(
	id raft.ServerID, at raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	if err := s.checkHealthy(q.Term); err != nil {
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

// TimeoutNow tells a successor to campaign. Raft's message carries no term, so the caller passes
// the term in which the transfer began.
func (s leaderSender) TimeoutNow(
	id raft.ServerID, at raft.ServerAddress, term uint64, q *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse,
) error {
	if err := s.check(term); err != nil {
		return err
	}
	return s.NetworkTransport.TimeoutNow(id, at, q, a)
}
