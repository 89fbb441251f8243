package storage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
)

// A vote is made durable in one write before the response, even if the power fails before raft.db
// has it. Terms are persisted with the next vote or entry.
//
//fault:vote-not-persisted
func TestVoteIsWrittenOnce(t *testing.T) {
	dir := t.TempDir()
	s := mustStorage(t, dir)
	vote(t, s, 3, "n2")
	s.votes.mirror.writer.Wait()
	before := s.votes.last.number
	release := make(chan struct{})
	s.votes.mirror.guard = func(func() error) error { <-release; return errors.New("the power has failed") }
	if err := s.failStop.SetUint64([]byte(keyTerm), 4); err != nil || s.votes.last.number != before {
		t.Error("a term alone was written:", err)
	}
	vote(t, s, 4, "n3")
	want := hardState{4, 4, "n3"}
	if s.votes.last.number != before+1 {
		t.Errorf("%d writes", s.votes.last.number-before)
	}
	failed := t.TempDir() // the disk's state when the response is sent
	require.NoError(t, os.CopyFS(failed, os.DirFS(dir)))
	if got, err := tryVotes(failed, s.me.Record()); err != nil || got != want {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	if stored, sound, _ := readBolt(filepath.Join(failed, datadir.StoreFile), s.votes.primary.owner); !sound ||
		stored.hardState == want {
		t.Errorf("raft.db has it already, so that this tests nothing: %+v", stored)
	}
	s.votes.change(func(b *hardState) { b.term = 5 })
	if err := s.failStop.StoreLogs([]*raft.Log{{Index: 1, Term: 5}}); err != nil || s.votes.last.term != 5 {
		t.Error("an entry was stored before its term:", err, s.votes.last)
	}
	close(release)
	s.close(t)
}

// A node votes for n2 in term 1. In term 2 it votes for n3, and loses power between the two calls
// of that vote. n2 lacks entries that were acknowledged since. Its old vote must not count in term
// 2.
func TestVoteOfAnEarlierTermIsErased(t *testing.T) {
	dir := t.TempDir()
	s := mustStorage(t, dir)
	o := testRaft()
	conf := o.config()
	_, own := raft.NewInmemTransport("n1")
	candidate, of2 := raft.NewInmemTransportWithTimeout("n2", clustertest.Timeout)
	configuration := raft.Configuration{Servers: []raft.Server{
		{ID: "n1", Address: "n1"}, {ID: "n2", Address: "n2"}, {ID: "n3", Address: "n3"},
	}}
	require.NoError(t, raft.BootstrapCluster(conf, s.failStop, s.failStop, s.snaps, own, configuration))
	entries := testLogs(2, 5)
	require.NoError(t, s.failStop.StoreLogs(entries))
	for _, write := range []func() error{
		func() error { return s.failStop.SetUint64([]byte(keyVoteTerm), 1) },
		func() error { return s.failStop.Set([]byte(keyVoteFor), []byte(candidate)) },
		func() error { return s.failStop.SetUint64([]byte(keyTerm), 2) },
		func() error { return s.failStop.SetUint64([]byte(keyVoteTerm), 2) },
	} {
		require.NoError(t, write())
	}
	s.close(t)

	s = mustStorage(t, dir)
	r, err := raft.NewRaft(conf, noopFSM{}, s.failStop, s.failStop, s.snaps, own)
	require.NoError(t, err)
	defer func() {
		assert.NoError(t, r.Shutdown().Error())
	}()
	of2.Connect("n1", own)
	ask := func(lastIndex uint64) bool {
		t.Helper()
		request := raft.RequestVoteRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n2"), Addr: []byte(candidate)},
			Term:      2, LastLogIndex: lastIndex, LastLogTerm: 1,
		}
		var response raft.RequestVoteResponse
		require.NoError(t, of2.RequestVote("n1", "n1", &request, &response))
		if response.Term != 2 {
			t.Fatal("the node is in term", response.Term)
		}
		return response.Granted
	}
	if ask(3) {
		t.Fatal("voted for a node that lacks entries 4 and 5")
	}
	if !ask(5) {
		t.Fatal("did not vote, though it has no vote in this term")
	}
	if vote, err := s.failStop.Get([]byte(keyVoteFor)); err != nil || string(vote) != string(candidate) {
		t.Fatalf("voted for %q: %v", vote, err)
	}
}

// The longest candidate name fills a slot exactly, and a truncated record is invalid.
func TestRecordSize(t *testing.T) {
	var owner raftlog.Owner
	b := numberedHardState{hardState{2, 1, strings.Repeat("n", slotSize-headerSize)}, 3}
	record, err := encodeHardState(b, owner)
	if got, ok := decodeHardState(record, owner); err != nil || !ok || got != b {
		t.Fatalf("valid: %t, %v", ok, err)
	}
	if _, ok := decodeHardState(record[:slotSize-1], owner); ok {
		t.Error("a truncated record is valid")
	}
	b.candidate += "n"
	if _, err := encodeHardState(b, owner); err == nil {
		t.Error("a record exceeds its slot")
	}
}

// Writes alternate between the pairs, even across restarts, so a torn write leaves the last vote.
func TestVotePairsAlternate(t *testing.T) {
	dir := t.TempDir()
	for number := uint64(1); number <= 4; number++ {
		f, err := openVoteFile(dir, datadir.Record{})
		if err != nil || f.last.number != number-1 || !f.complete {
			t.Fatalf("before write %d: %+v, %v", number, f, err)
		}
		b := numberedHardState{number: number}
		record, _ := encodeHardState(b, f.owner)
		require.NoError(t, errors.Join(f.write(b, record), f.handle.Close()))
		if f.last != b || f.pair != int(number%pairs) {
			t.Errorf("after write %d, the next one would replace the wrong pair: %+v", number, f)
		}
		data, _ := os.ReadFile(filepath.Join(dir, datadir.VoteFile))
		var got []uint64
		for slot := range slices.Chunk(data, slotSize) {
			b, _ := decodeHardState(slot, f.owner)
			got = append(got, b.number)
		}
		slices.Sort(got)
		if !slices.Equal(got, []uint64{number - 1, number - 1, number, number}) {
			t.Errorf("after write %d, the slots hold %v", number, got)
		}
	}
	path := filepath.Join(dir, datadir.VoteFile)
	data, _ := os.ReadFile(path)
	writeAll(t, path, append(data, 0))
	_, err := openVoteFile(dir, datadir.Record{})
	clustertest.WantError(t, err, "not 16384 bytes long")
}

// Startup rewrites a vote file that is corrupt or older than raft.db, and leaves any other alone.
func TestVoteFileIsRepaired(t *testing.T) {
	dir, _, _ := votedDir(t)
	path := filepath.Join(dir, datadir.VoteFile)
	old, _ := os.ReadFile(path)
	s := mustStorage(t, dir)
	if now, _ := os.ReadFile(path); !bytes.Equal(now, old) {
		t.Error("a valid file was rewritten")
	}
	vote(t, s, 8, "n2")
	s.close(t)
	corrupt := slices.Concat(old[:pairSize], make([]byte, pairSize))
	for name, content := range map[string][]byte{"old": old, "corrupt": corrupt} {
		writeAll(t, path, content)
		s := mustStorage(t, dir)
		s.close(t)
		if s.votes.mirror.db == nil {
			t.Errorf("%s file: raft.db was not opened", name)
		}
		f, err := openVoteFile(dir, s.me.Record())
		if err != nil || !f.complete || f.last.term != 8 {
			t.Fatalf("%s file: %+v, %v", name, f, err)
		}
		_ = f.handle.Close()
	}
}

// Close releases every file, and reports it if that fails.
func TestCloseClosesFiles(t *testing.T) {
	s := mustStorage(t, t.TempDir())
	s.close(t)
	if _, err := s.votes.mirror.db.Get([]byte(keyHardState)); err == nil || s.votes.primary.handle.Close() == nil {
		t.Error("a vote file is still open")
	}
	if err := s.log.StoreLogs(testLogs(1, 1)); err == nil {
		t.Error("the log is still open")
	}
}

// raft.db follows every vote, even after its writer has gone idle.
func TestRaftDBFollows(t *testing.T) {
	s := mustStorage(t, t.TempDir())
	for term := uint64(1); term <= 2; term++ {
		vote(t, s, term, "n2")
		s.votes.mirror.writer.Wait()
		record, err := s.votes.mirror.db.Get([]byte(keyHardState))
		if got, _ := decodeHardState(record, s.votes.primary.owner); err != nil || got.term != term {
			t.Errorf("term %d: raft.db has %+v, %v", term, got, err)
		}
		if !s.votes.hasSaved(term) || s.votes.hasSaved(term+1) {
			t.Errorf("term %d is not the last one saved", term)
		}
	}
}
