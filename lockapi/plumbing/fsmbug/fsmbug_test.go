package fsmbug

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

func lockOf(name string) []api.LockSpec {
	return []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}}
}

// stateWithAHolder returns a state in which session 1, the client "billing", holds "held".
func stateWithAHolder() *fsm.State {
	s := fsm.New()
	s.Apply(1, 1, &fsm.Entry{Commands: []api.Command{
		{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: 10 * api.Second, Label: "billing"},
		{Op: api.OpAcquire, Session: 1, Seq: 1, Specs: lockOf("held")},
	}})
	return s
}

//go:noinline
func failWith(proof uint64) {
	var none *uint64
	*none = proof
}

func wantTexts(t *testing.T, err error, texts ...string) {
	t.Helper()
	require.ErrorIs(t, err, Err)
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("got %q; want it to contain %q", err, text)
		}
	}
}

func TestPanicNamesCommandsAndClients(t *testing.T) {
	const proof = 0x5ec4e75ec4e7
	put := keyspace.Op{Kind: keyspace.Put, Interval: keyspace.Interval{Key: "etcd/key"}, Value: "private"}
	request := keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{put}}}
	e := &fsm.Entry{Commands: []api.Command{
		{
			Op: api.OpAcquire, Session: 1, Identity: "10.1.2.3", Specs: lockOf("invoice\n17"), Owner: "private",
			Proof: proof, HoldKey: "private", Manual: &api.ManualHold{Value: "private"},
		},
		{Op: api.OpOpen, Label: "newcomer", Secret: api.Secret([]byte(strings.Repeat("private!", 4)))},
		{Op: api.OpRelease, Session: 7, Grant: 5, For: 1},
		{Op: api.OpStore, Specs: lockOf("stored"), Body: "private"},
		{Op: api.OpWrite, Writes: []api.Write{{Name: "redis/key", Value: "private", Identity: "cache"}}},
		{Op: api.OpKeyspace, Body: string(fsm.AppendKeyspaceRequest(nil, &request))},
		{Op: api.OpJob, Job: &api.JobReport{Name: "nightly", Proof: proof}},
	}}
	err := Applying(stateWithAHolder(), 2, e, func() { failWith(proof) })
	wantTexts(t, err, "entry 2 panicked: runtime error", "no command was running",
		`acquire ["invoice\n17"] session=1 client="billing" identity="10.1.2.3"`, `open client="newcomer"`,
		`release grant=5 session=7 for=1 client="billing"`, `store ["stored"]`, `write ["redis/key"] identity="cache"`,
		`keyspace ["etcd/key"]`, `job ["nightly"]`, "stack: fsmbug.failWith (fsmbug_test.go:")
	for _, hidden := range []string{"private", fmt.Sprint(proof), fmt.Sprintf("%x", proof), "\n"} {
		require.NotContains(t, err.Error(), hidden, "the message contains "+hidden)
	}
	assert.NoError(t, Applying(nil, 2, e, func() {}))
}

// panickedAt is a state whose Apply has panicked in the command at this position.
type panickedAt int

func (p panickedAt) Running() (int, bool)       { return int(p), true }
func (panickedAt) Expiring() (fsm.Expiry, bool) { return fsm.Expiry{}, false }
func (panickedAt) Label(api.SessionID) string   { return "" }

// inExpiry is a state whose Apply has panicked in an expiry.
type inExpiry fsm.Expiry

func (inExpiry) Running() (int, bool)           { return 0, false }
func (e inExpiry) Expiring() (fsm.Expiry, bool) { return fsm.Expiry(e), true }
func (inExpiry) Label(api.SessionID) string     { return "billing" }

func TestPanicInAnExpiry(t *testing.T) {
	err := Applying(inExpiry{Session: 3, Name: "x"}, 2, new(fsm.Entry), func() { panic("planted") })
	wantTexts(t, err, `expiring: ["x"] session=3 client="billing"; stack`)
}

// However large the entry is, the message is short, and has the command that panicked.
func TestPanicInALargeEntry(t *testing.T) {
	e := new(fsm.Entry)
	for range 1000 {
		c := api.Command{Op: api.OpRead, Label: strings.Repeat("c", 1000)}
		for i := range 50 {
			c.Specs = append(c.Specs, lockOf(fmt.Sprint(i, strings.Repeat("n", 1000)))...)
		}
		e.Commands = append(e.Commands, c)
	}
	e.Commands[900] = api.Command{Op: api.OpRenew, Session: 1, Identity: "culprit"}
	err := Applying(panickedAt(900), 2, e, func() { panic(strings.Repeat("p", 1<<20)) })
	wantTexts(t, err, `running: renew session=1 identity="culprit"; also`, "and 46 more]", "and 991 more;")
	require.Less(t, len(err.Error()), 8<<10, "the message is too long")
}

type panickingReader struct{ once *bool }

func (r panickingReader) Read([]byte) (int, error) {
	if *r.once {
		return 0, io.EOF
	}
	*r.once = true
	panic("planted")
}

// The checksum decides whether a snapshot that cannot be restored is damaged.
func TestRestoreTellsBugsFromDamage(t *testing.T) {
	var file bytes.Buffer
	_, err := stateWithAHolder().View().WriteTo(&file)
	require.NoError(t, err)
	good := file.Bytes()
	damaged := bytes.Replace(good, []byte("held"), []byte("lost"), 1) // its grant has no lock
	body := slices.Clone(damaged[:len(damaged)-crc32.Size])
	sealed := binary.LittleEndian.AppendUint32(body, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
	panics := func(b []byte) io.Reader { return io.MultiReader(panickingReader{new(bool)}, bytes.NewReader(b)) }
	failing := io.MultiReader(bytes.NewReader(sealed), iotest.ErrReader(io.ErrClosedPipe))
	for name, c := range map[string]struct {
		from io.Reader
		want error
	}{
		"good":               {bytes.NewReader(good), nil},
		"damaged":            {bytes.NewReader(damaged), api.ErrCorrupt},
		"truncated":          {bytes.NewReader(good[:len(good)-1]), api.ErrCorrupt},
		"unreadable":         {failing, api.ErrCorrupt},
		"rejected":           {iotest.OneByteReader(bytes.NewReader(sealed)), Err},
		"panic":              {panics(good), Err},
		"damage and a panic": {panics(damaged), api.ErrCorrupt},
	} {
		state, err := Restore(c.from)
		if !errors.Is(err, c.want) || (state == nil) == (err == nil) ||
			c.want == Err && strings.Contains(err.Error(), "corrupt") {
			t.Errorf("%s: got %v; want %v", name, err, c.want)
		}
	}
	assert.NoError(t, Verify(bytes.NewReader(good)))
	assert.ErrorIs(t, Verify(bytes.NewReader(damaged)), Err, "this build has written it")
}
