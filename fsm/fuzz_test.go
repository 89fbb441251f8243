package fsm

import (
	"bytes"
	"math"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// The decoders read bytes from networks and disks. For any input they must not panic, and
// must not allocate more than a multiple of its size. An input that they accept must be equal
// to its own encoding.

// checkAllocation fails if f allocates more than factor*size bytes, plus 1 MiB for other
// goroutines.
func checkAllocation(t *testing.T, size, factor int, f func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	if got, most := after.TotalAlloc-before.TotalAlloc, uint64(1<<20+factor*size); got > most {
		t.Fatalf("%d bytes for an input of %d", got, size)
	}
}

func FuzzDecodeCommand(f *testing.F) {
	for _, b := range collect(f).commands {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var c api.Command
		var n int
		var err error
		checkAllocation(t, len(b), 100, func() { n, err = decodeCommand(b, &c) })
		if err != nil {
			return
		}
		c.Validate(api.LevelLatest)
		c.Hash()
		if again := api.AppendCommand(nil, &c); !bytes.Equal(again, b[:n]) {
			t.Fatalf("%+v\nis %x, was %x", c, again, b[:n])
		}
	})
}

func FuzzDecodeCommands(f *testing.F) {
	all := collect(f)
	f.Add(bytes.Join(all.commands, nil))
	for i := 0; i+3 < len(all.commands); i += 3 {
		f.Add(bytes.Join(all.commands[i:i+3], nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var commands []api.Command
		var err error
		checkAllocation(t, len(b), 400, func() { commands, _, err = DecodeCommands(b, nil, nil) })
		if err != nil {
			return
		}
		var again []byte
		for i := range commands {
			again = api.AppendCommand(again, &commands[i])
		}
		if !bytes.Equal(again, b) {
			t.Fatalf("%+v\nis %x, was %x", commands, again, b)
		}
	})
}

func FuzzDecodeOutcome(f *testing.F) {
	for _, b := range collect(f).outcomes {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var o api.Outcome
		var n int
		var err error
		checkAllocation(t, len(b), 100, func() { n, err = api.DecodeOutcome(b, &o) })
		if err != nil {
			return
		}
		if again := api.AppendOutcome(nil, &o); !bytes.Equal(again, b[:n]) {
			t.Fatalf("%+v\nis %x, was %x", o, again, b[:n])
		}
	})
}

// FuzzDecodeEntry corrects the checksum, since no other input would pass it, and applies the
// entries that are accepted.
func FuzzDecodeEntry(f *testing.F) {
	for _, b := range collect(f).entries {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		b = fixChecksum(bytes.Clone(b))
		var e Entry
		var err error
		checkAllocation(t, len(b), 400, func() { err = DecodeEntry(b, &e) })
		if err != nil {
			return
		}
		if again := encodeEntry(&e); !bytes.Equal(again, b) {
			t.Fatalf("%+v\nis %x, was %x", e, again, b)
		}
		s := exampleState(t)
		s.Apply(100, 1, &e)
		exercise(t, s)
	})
}

// FuzzRestore corrects the checksum, too.
func FuzzRestore(f *testing.F) {
	for _, b := range collect(f).snapshots {
		f.Add(b)
	}
	f.Add(snapshot(f, exampleState(f)))
	f.Add(snapshot(f, keyspaceState(f)))
	f.Add(append(api.AppendFormat([]byte(snapshotMagic)), 0, 0, 0, 1, 0, 0, 0, 0)) // a record claims 16 MiB
	f.Fuzz(func(t *testing.T, b []byte) {
		b = fixChecksum(bytes.Clone(b))
		var s *State
		var err error
		// One response far from the others makes its session allocate a whole window.
		checkAllocation(t, len(b), 4000, func() { s, err = Restore(bytes.NewReader(b)) })
		if err != nil {
			return
		}
		restored(t, s)
		exercise(t, s)
	})
}

// exercise reads a state in all ways, lets everything expire, and checks the invariants.
func exercise(t *testing.T, s *State) {
	t.Helper()
	v := s.View()
	locksOf(v)
	s.sessions.Ascend(func(ss *session) bool {
		v.Brief().Session(ss.id, 2)
		s.Lookup(api.Key{Class: api.ClassSeq, Session: ss.id, Seq: ss.mark})
		if all, known := s.Undelivered(ss.id, 3); known != (ss.id != api.ReservedSession) || len(all) > 3 {
			t.Fatalf("session %d has %d events, known %v", ss.id, len(all), known)
		}
		return true
	})
	_, leases := s.space.Sizes()
	for n := s.sessions.Len() + s.parked.Len() + s.grants.Len() + leases + 1; n > 0; n -= SweepMax {
		if s.applied == math.MaxUint64 {
			return
		}
		s.Apply(s.applied+1, 9, &Entry{Term: 9, Now: math.MaxInt64})
	}
	require.NoError(t, s.Check())
}
