// Package frozen tests compatibility with the builds that froze each feature level, the commits
// named in .ci/frozen. The tests read a data directory, a backup and an inter-node stream that each
// of them wrote to testdata.
package frozen

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/backup"
	"github.com/lockd-io/lockd/internal/testing/story"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport"
)

// The golden files of a level, all written by its frozen build: see TestFreeze.
const (
	dataDirFile     = "datadir.zip" // of a one-node cluster, with a snapshot and later entries
	backupFile      = "backup"
	locksFile       = "locks.txt"         // the state in both
	streamFile      = "forward-stream"    // what a follower sent to its leader
	floorFile       = "forward-floor.txt" // that cluster's token floor, which determines its IDs
	streamLocksFile = "forward-locks.txt" // its resulting state
)

func golden(level api.Level, file string) string {
	return fmt.Sprintf("testdata/level%d/%s", level, file)
}

func TestGoldenFiles(t *testing.T) {
	for line := range strings.Lines(string(must(os.ReadFile("../../.ci/frozen")))) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		var level api.Level
		must(fmt.Sscan(line, &level))
		t.Run(fmt.Sprintf("level%d/data directory", level), func(t *testing.T) { testDataDirectory(t, level) })
		t.Run(fmt.Sprintf("level%d/backup", level), func(t *testing.T) { testBackup(t, level) })
		t.Run(fmt.Sprintf("level%d/stream", level), func(t *testing.T) { testForwardStream(t, level) })
	}
}

// A node starts on the frozen build's data directory and continues where that build stopped, at its
// feature level. Finalizing the upgrade changes no lock.
func testDataDirectory(t *testing.T, level api.Level) {
	dir := t.TempDir()
	archive := must(zip.OpenReader(golden(level, dataDirFile)))
	defer archive.Close()
	for _, f := range archive.File {
		path := filepath.Join(dir, f.Name)
		check(os.MkdirAll(filepath.Dir(path), 0o700))
		check(os.WriteFile(path, must(fs.ReadFile(archive, f.Name)), 0o600))
	}
	n, _ := startNode(t, cluster.Config{ID: "n1", DataDir: dir, Moved: true})
	check(n.WaitReady(t.Context()))
	before := stateOf(t, n)
	wantLocks(t, before, golden(level, locksFile))

	for _, name := range []string{"snapshot/mutex", "log/mutex"} {
		held := before.Lock(name).Holders[0]
		holder := fmt.Sprint("s", uint64(held.Session))
		retry := do(t, n, holder+"#3 acquire "+name+" owner=o")
		if retry.Token != held.Token {
			t.Errorf("%s: a retry got token %d, the first attempt %d", name, retry.Token, held.Token)
		}
		do(t, n, fmt.Sprintf("%s#6 release g%d", holder, uint64(retry.Grant)))
		next := stateOf(t, n).Lock(name).Holders
		if len(next) != 1 || next[0].Label != "waiter" || next[0].Token <= before.LastToken() {
			t.Errorf("%s: holders %+v after token %d", name, next, before.LastToken())
		}
	}

	if got := stateOf(t, n).Level(); got != level {
		t.Errorf("feature level %d before the upgrade is finalized", got)
	}
	held := describe(stateOf(t, n))
	must(n.Finalize(t.Context(), false))
	if after := stateOf(t, n); after.Level() != api.LevelLatest || describe(after) != held {
		t.Errorf("finalized at level %d, with:\n%s\ninstead of:\n%s", after.Level(), describe(after), held)
	}
}

// A new cluster restores the frozen build's backup, and issues only higher tokens.
func testBackup(t *testing.T, level api.Level) {
	file := must(os.ReadFile(golden(level, backupFile)))
	_, saved, err := backup.Read(bytes.NewReader(file))
	check(err)
	wantLocks(t, saved.View(), golden(level, locksFile))

	n, _ := startNode(t, cluster.Config{ID: "n1", DataDir: t.TempDir(), BootstrapExpect: 1})
	check(n.WaitReady(t.Context()))
	must(n.RestoreSnapshot(t.Context(), bytes.NewReader(file), admin.Restore{ClientsStopped: true}))
	session := do(t, n, "open new").Session
	if got := do(t, n, fmt.Sprintf("s%d#1 acquire log/mutex", uint64(session))); got.Token <= saved.LastToken() {
		t.Errorf("token %d after %d", got.Token, saved.LastToken())
	}
	if value := stateOf(t, n).Lock("log/mutex").Stored.Value; value != "checkpoint" {
		t.Errorf("stored value %q", value)
	}
	if level := stateOf(t, n).Level(); level != api.LevelLatest {
		t.Errorf("the new cluster is at feature level %d", level)
	}
}

// A node accepts the frozen build's hello, and the commands in its frames still mean the same.
func testForwardStream(t *testing.T, level api.Level) {
	const frameCommands = 1
	stream := must(os.ReadFile(golden(level, streamFile)))
	skipMessage := func(at int) int { return at + 2 + int(binary.LittleEndian.Uint16(stream[at:])) }
	afterHello := skipMessage(len(forwardPreamble))

	_, port := startNode(t, cluster.Config{ID: "n9", DataDir: t.TempDir(), BootstrapExpect: 1})
	conn := must(net.Dial("tcp", port.Addr().String()))
	defer conn.Close()
	must(conn.Write(stream[:afterHello]))
	challenge := make([]byte, 2+1+32) // length, format version, random bytes
	if _, err := io.ReadFull(conn, challenge); err != nil || challenge[2] != fsm.FormatVersion {
		t.Errorf("response to the hello: %x, %v", challenge, err)
	}

	raise := api.Command{Op: api.OpLevel, Nonce: api.Nonce{Lo: 1}, Level: level}
	must(fmt.Sscan(string(must(os.ReadFile(golden(level, floorFile)))), &raise.Floor))
	state := fsm.NewAt(level)
	state.Apply(1, 1, &fsm.Entry{Term: 1, Commands: []api.Command{raise}})
	frames := transport.NewFrameReader(bytes.NewReader(stream[skipMessage(skipMessage(afterHello)):])) // proof, note
	for {
		kind, payload, err := frames.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		check(err)
		if kind == frameCommands {
			commands, _, err := fsm.DecodeCommands(payload, nil, nil)
			check(err)
			state.Apply(state.Applied()+1, 1, &fsm.Entry{Term: 1, Commands: commands})
		}
	}
	wantLocks(t, state.View(), golden(level, streamLocksFile))
}

func wantLocks(t *testing.T, v *fsm.View, file string) {
	t.Helper()
	if got, want := describe(v), string(must(os.ReadFile(file))); got != want {
		t.Fatalf("this build has:\n%s\nthe frozen build had:\n%s", got, want)
	}
}

// describe lists all holders, waiters, stored values and jobs.
func describe(v *fsm.View) string {
	var b strings.Builder
	locks, _ := v.Locks("", "", 1000)
	for _, l := range locks {
		fmt.Fprintf(&b, "%s limit=%d value=%q\n", l.Name, l.Limit, v.Lock(l.Name).Stored.Value)
		for _, h := range l.Holders {
			fmt.Fprintf(&b, "\theld by session=%d owner=%q mode=%d permits=%d token=%d\n",
				h.Session, h.Owner, h.Mode, h.Permits, h.Token)
		}
		for _, w := range l.Waiters {
			fmt.Fprintf(&b, "\tawaited by session=%d mode=%d position=%d\n", w.Session, w.Mode, w.Position)
		}
	}
	jobs, _ := v.Jobs("", "", 1000)
	for _, listed := range jobs {
		j, _ := v.Job(listed.Name)
		fmt.Fprintf(&b, "job %s expect=%d\n", j.Name, j.Expect)
		for _, r := range j.Runs {
			fmt.Fprintf(&b, "\trun token=%d result=%d code=%d output=%q\n", r.Token, r.Result, r.Code, r.Output)
		}
	}
	return b.String()
}

// startNode starts a node on a free loopback port, which records what it receives.
func startNode(t *testing.T, cfg cluster.Config) (*cluster.Node, *recorder) {
	listener := &recorder{Listener: must(net.Listen("tcp", "127.0.0.1:0"))}
	cfg.Port, cfg.NoGossip = transport.NewPort(listener, transport.Options{}), true
	if len(cfg.Join) == 0 && cfg.BootstrapExpect < 2 {
		cfg.HeartbeatTimeout = 100 * time.Millisecond // a single node need not wait for others
	}
	t.Cleanup(func() { _ = cfg.Port.Close() })
	n := must(cluster.Open(cfg))
	t.Cleanup(func() { _ = n.Close() })
	return n, listener
}

// do executes a command in storybook syntax, which must succeed or be queued.
func do(t *testing.T, n *cluster.Node, line string) api.Result {
	t.Helper()
	c := story.Command(t, line)
	for i := range c.Within { // a node keeps only the hash of a session's secret
		secret := story.Command(t, "open holder").Secret
		c.Within[i].Proof = api.Secret(sha256.Sum256(secret[:])).Proof()
	}
	r, err := n.Do(t.Context(), c)
	if err != nil || r.Status != api.StatusOK && r.Status != api.StatusQueued {
		t.Fatalf("%s: %+v, %v", line, r, err)
	}
	return r
}

func stateOf(t *testing.T, n *cluster.Node) *fsm.View {
	var file bytes.Buffer
	check(n.SaveSnapshot(t.Context(), &file))
	_, state, err := backup.Read(&file)
	check(err)
	return state.View()
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

const forwardPreamble = "LKD1F"

// A recorder is a listener that keeps all bytes that its connections receive.
type recorder struct {
	net.Listener
	mu    sync.Mutex // guards conns and their data
	conns []*recordedConn
}

type recordedConn struct {
	net.Conn
	mu   *sync.Mutex
	data []byte
}

func (r *recorder) Accept() (net.Conn, error) {
	conn, err := r.Listener.Accept()
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	c := &recordedConn{Conn: conn, mu: &r.mu}
	r.conns = append(r.conns, c)
	return c, nil
}

func (c *recordedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.data = append(c.data, b[:n]...)
	return n, err
}
