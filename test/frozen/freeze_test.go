//go:build freeze

package frozen

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/fsm/api"
)

// script runs twice, so that the snapshot and the log each contain every kind of hold. $a and $b
// are its sessions, $p is a prefix, and $g is the latest grant.
const script = `$a#1 acquire $p/released
$a#2 release $g
$a#3 acquire $p/mutex owner=o
$a#4 store $p/mutex within=$a/$g value=checkpoint
$b#1 acquire $p/mutex wait=forever detect waiters=5
$a#5 acquire $p/shared mode=shared max=1000h min=1h
$b#2 acquire $p/semaphore permits=2 limit=3
$b#3 extend $g max=1000h
$b#4 acquire $p/x,$p/y,$p/z need=2
$b#5 acquire $p/upgraded mode=shared
$b#6 acquire $p/upgraded converts=$g
$b#7 acquire $p/sessionless for=none max=1000h proof=7
$b#8 write $p/redis put=v
$b#9 keyspace grant $lease ttl=86400
$b#10 keyspace lock $p/etcd/$lease
$b#11 acquire $p/below/ prefix
$b#12 acquire $p/below/x owner=other wait=forever
$b#13 acquire $p/cached cache=16
$b#14 acquire $p/wanted notify
$b#15 acquire $p/wanted owner=other wait=forever
$b#16 write $p/manual freeze=k:reason
$b#17 acquire $p/manual rawkey=k
$b#18 acquire $p/job job=$p/job host=h
$b#19 release $g job=$p/job result=failed code=3 output=broken
$b#20 acquire $p/job job=$p/job host=h
$b#21 job $p/job expect=1000h`

func runScript(t *testing.T, n *cluster.Node, prefix string, lease int) {
	a := do(t, n, "open "+prefix+"-a ttl=24h label=holder secret=holder").Session
	b := do(t, n, "open "+prefix+"-b ttl=24h label=waiter").Session
	grant := api.GrantID(0)
	for line := range strings.Lines(script) {
		r := do(t, n, strings.NewReplacer(
			"$a", fmt.Sprint("s", uint64(a)), "$b", fmt.Sprint("s", uint64(b)), "$p", prefix,
			"$g", fmt.Sprint("g", uint64(grant)), "$lease", fmt.Sprint(lease),
		).Replace(line))
		grant = max(grant, r.Grant)
	}
}

// TestFreeze writes the golden files of the latest level, and adds HEAD to .ci/frozen. It refuses
// to replace files: a change of a format needs a new level.
//
//	go test -tags freeze -run TestFreeze ./test/frozen
func TestFreeze(t *testing.T) {
	const root = "../.."
	git := func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), "git", args...)
		cmd.Dir = root
		return strings.TrimSpace(string(must(cmd.Output())))
	}
	if changed := git("status", "--porcelain", "--", "*.go", "go.mod"); changed != "" {
		t.Fatalf("the files must be written by a commit; commit these first:\n%s", changed)
	}
	if err := os.Mkdir(golden(api.LevelLatest, ""), 0o755); err != nil {
		t.Fatalf("a level is frozen only once: %v", err)
	}
	writeDataDirAndBackup(t)
	writeStream(t)
	file := filepath.Join(root, ".ci", "frozen")
	lines := fmt.Appendf(must(os.ReadFile(file)), "%d %s\n", api.LevelLatest, git("rev-parse", "HEAD"))
	check(os.WriteFile(file, lines, 0o644))
}

func write(file string, data []byte) { check(os.WriteFile(golden(api.LevelLatest, file), data, 0o644)) }

func writeDataDirAndBackup(t *testing.T) {
	dir := t.TempDir()
	snapshots := func() []string { return must(filepath.Glob(filepath.Join(dir, "snapshots", "*[0-9]"))) }
	cfg := cluster.Config{ID: "n1", DataDir: dir, BootstrapExpect: 1, SnapshotInterval: 100 * time.Millisecond}
	n, _ := startNode(t, cfg)
	check(n.WaitReady(t.Context()))
	runScript(t, n, "snapshot", 1)
	for range 2 { // the first new snapshot might have started before the script ended
		for before := snapshots(); slices.Equal(before, snapshots()); time.Sleep(10 * time.Millisecond) {
			stateOf(t, n) // an idle node takes no snapshots
		}
	}
	check(n.Close())

	n, _ = startNode(t, cluster.Config{ID: "n1", DataDir: dir, Moved: true})
	check(n.WaitReady(t.Context()))
	before := snapshots()
	runScript(t, n, "log", 3)
	var saved bytes.Buffer
	check(n.SaveSnapshot(t.Context(), &saved))
	write(backupFile, saved.Bytes())
	write(locksFile, []byte(describe(stateOf(t, n))))
	check(n.Close())
	if !slices.Equal(before, snapshots()) {
		t.Fatal("a later snapshot hides the entries in the log")
	}

	var file bytes.Buffer
	archive := zip.NewWriter(&file)
	check(fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && path != "reserve" && !strings.HasSuffix(path, ".tmp") { // only zeros
			_, err = must(archive.Create(path)).Write(must(os.ReadFile(filepath.Join(dir, path))))
		}
		return err
	}))
	check(archive.Close())
	write(dataDirFile, file.Bytes())
}

// writeStream runs the script through the follower of a two-node cluster.
func writeStream(t *testing.T) {
	leader, received := startNode(t, cluster.Config{ID: "n1", DataDir: t.TempDir(), BootstrapExpect: 2})
	follower, other := startNode(t, cluster.Config{
		ID: "n2", DataDir: t.TempDir(), BootstrapExpect: 2, Join: []string{received.Addr().String()},
	})
	check(leader.WaitReady(t.Context()))
	check(follower.WaitReady(t.Context()))
	if id, _ := leader.Leader(); id != "n1" {
		follower, received = leader, other
	}
	write(floorFile, fmt.Appendln(nil, uint64(stateOf(t, follower).LastToken())))
	runScript(t, follower, "snapshot", 1)
	runScript(t, follower, "log", 3)
	write(streamLocksFile, []byte(describe(stateOf(t, follower))))
	check(follower.Close())

	received.mu.Lock()
	defer received.mu.Unlock()
	var longest []byte
	for _, c := range received.conns {
		if bytes.HasPrefix(c.data, []byte(forwardPreamble)) && len(c.data) > len(longest) {
			longest = c.data
		}
	}
	write(streamFile, longest)
}
