package fsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

func backupBytes(t failer, s *State) []byte {
	t.Helper()
	var file bytes.Buffer
	if _, err := s.View().WriteBackup(&file); err != nil {
		t.Fatalf("write a backup: %v", err)
	}
	return file.Bytes()
}

// successorOf returns a new state that has recovered from s's backup, without a grace period.
func successorOf(t testing.TB, s *State) *State {
	t.Helper()
	next := New()
	for _, c := range recoveryOf(backupOf(t, s), 1, 0) {
		out := next.Apply(next.applied+1, 1, &Entry{Term: 1, Commands: []api.Command{c}})
		require.Equal(t, api.StatusOK, out[0].Result.Status, "a part of the backup is rejected")
		require.NoError(t, next.Check())
	}
	return next
}

// A backup has no credential, and no hash of a command that had one. A snapshot has them all.
//
//fault:backup-has-secrets
//fault:backup-has-command-hashes
//fault:backup-has-proofs
//fault:backup-has-run-proofs
func TestBackupHasNoCredentials(t *testing.T) {
	const held, awaited = 0x1122334455667788, 0x2233445566778899
	acquire := fmt.Sprint("s1#2 acquire x for=none owner=a max=1m proof=", held)
	wait := fmt.Sprint("s1#3 acquire x for=none owner=b max=1m wait=1m proof=", awaited)
	s := New()
	play(t, s, "open a secret=the-secret-of-a-session", "s1#1 acquire run job=report", acquire, wait)
	number := func(n uint64) []byte { return binary.LittleEndian.AppendUint64(nil, n) }
	for what, text := range map[string][]byte{
		"a session's secret":         []byte("of-a-session"),
		"a run's proof":              []byte("the-secr"),
		"a grant's proof":            number(held),
		"a waiter's proof":           number(awaited),
		"the hash of a past command": number(new(parseCommand(t, acquire)).Hash()),
		"the hash of a waiter":       number(new(parseCommand(t, wait)).Hash()),
	} {
		require.True(t, bytes.Contains(snapshot(t, s), text), "a snapshot lacks "+what)
		if bytes.Contains(backupBytes(t, s), text) {
			t.Errorf("the backup has %s; want none", what)
		}
	}
	require.Equal(t, backupBytes(t, restored(t, s)), backupBytes(t, s), "equal states have different backups")
}

// What a backup has in place of a proof is no proof, and the real one keeps working.
func TestHashesAreNoProofs(t *testing.T) {
	s := New()
	play(t, s, "open a", "s1#1 acquire x for=none max=1m proof=7", "s1#2 acquire y for=none max=1m proof=7",
		"s1#3 acquire run job=report")
	old := backupOf(t, s)
	hash, run := old.grant(0, 1).proof, old.job("report").Runs[0]
	require.NotEqual(t, old.grant(0, 2).proof.Value, hash.Value, "equal proofs have equal hashes")
	s = successorOf(t, successorOf(t, s))
	id := play(t, s, "open b").Session
	release := func(seq int, proof uint64) api.Status {
		return play(t, s, fmt.Sprintf("s%d#%d release g1 for=none name=x proof=%d", id, seq, proof)).Status
	}
	wantPrinted(t, "not_held not_held not_held ok", release(1, hash.Value), release(2, hash.Salt), release(3, 0),
		release(4, 7))
	report := func(seq int, proof uint64) api.Status {
		c := parseCommand(t, fmt.Sprintf("s%d#%d job report run=t3 result=ok", id, seq))
		c.Job.Proof = proof
		return apply(s, c).Status
	}
	wantPrinted(t, "not_held ok", report(5, run.Proof.Value), report(6, api.Secret{'a'}.Proof()))
}

// Whatever clients have done, the holds without a session survive a recovery.
func TestRecoveryFromHistories(t *testing.T) {
	t.Parallel()
	carried := 0
	for seed := range 24 {
		h := newHistory(t, seeded(seed), New, withBehalves, allFeatures&^withRecoveries)
		h.checks = nil
		for range 12 {
			h.run(10)
			next := restored(t, successorOf(t, h.s))
			for _, g := range h.s.grantsOf(api.ReservedSession) {
				if g.kind != holderClient && g.kind != holderValue {
					continue
				}
				carried++
				c := next.grant(api.ReservedSession, g.id)
				if c == nil || c.token != g.token || c.holder() != g.holder() || c.ticket != g.ticket ||
					c.proof.Accepts(g.proof.Value) == h.s.isParked(g) ||
					c.identity.Title() != g.identity.Title() || (c.until == 0) != (g.until == 0) ||
					next.spanTo(c.until) < h.s.spanTo(g.until) {
					t.Fatalf("seed %d: got %+v; want %+v", seed, c, g)
				}
			}
		}
	}
	require.Greater(t, carried, 100, "too few holds were carried to test anything")
}

// The largest values fit in the commands of a recovery, and a grant's names can be in two of them.
func TestHoldsOfSeveralParts(t *testing.T) {
	s := New()
	play(t, s, "open a", fmt.Sprintf("s1#1 write a put=v*%d", api.ValueSizeMax-400),
		"s1#2 acquire b*300,c*300,d*300 for=none max=1m proof=7",
		fmt.Sprintf("s1#3 write e put=v*%d", api.ValueSizeMax), fmt.Sprintf("s1#4 write f put=v*%d", api.ValueSizeMax))
	_, held, _ := successorOf(t, s).Sizes()
	wantPrinted(t, "3 6", len(s.Inheritance()), held)
}
