//go:build root

package suite_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/report"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/overlay"
)

const (
	localProcesses = 8 // at a time
	localClients   = 4 // per process
	// localCallTimeout is how long a call may take in the absence of faults before it counts as a
	// hang.
	localCallTimeout = time.Minute
	// localSearch is the search timeout per group of names.
	localSearch = time.Minute
)

// smallLogs shrinks the log so that it is compacted several times a second, and the tail so that it
// is flushed even more often.
var smallLogs = []overlay.Change{
	{File: "lockapi/local/log.go", Old: "logSize = 8 << 20", New: "logSize = 16 << 10"},
	{File: "lockapi/local/tail.go", Old: "tailSize = 256 << 10", New: "tailSize = 8 << 10"},
}

// buildLocalClients builds the client program with small logs and the edits of a planted fault.
func buildLocalClients(t *testing.T, binary string, fault ...overlay.Edit) {
	t.Helper()
	description, err := overlay.Mutant(fault).Write("../..", t.TempDir(), smallLogs...)
	require.NoError(t, err)
	kit.Run(t, "go", "build", "-overlay", description, "-o", binary, "../internal/clients/hostlocal")
}

// A localTrial runs client processes that share a lock directory, without a server, under injected
// faults (local_faults_test.go). Its timestamps are relative to its start.
type localTrial struct {
	t         *testing.T
	binary    string
	workload  string
	histories string // directory with one file per process
	locks     string // directory on a dedicated disk
	rng       *rand.Rand
	began     int64
	running   [localProcesses]*localProcess
	started   int
	fullUntil int64 // 0 unless the disk is full

	history history.History // operations of the processes that have exited
	faults  []report.Fault
	failed  []string // failures that the history does not show
}

// A localProcess is one client process.
type localProcess struct {
	number      int
	cmd         *exec.Cmd
	stderr      bytes.Buffer
	pausedUntil int64
}

func newLocalTrial(t *testing.T, binary, workload string, ext4 bool, seed uint64) *localTrial {
	return &localTrial{
		t: t, binary: binary, workload: workload, histories: t.TempDir(), locks: mountLocks(t, ext4),
		rng: rand.New(rand.NewPCG(seed, 4)), began: history.HostClock(),
	}
}

func (l *localTrial) now() int64 { return history.HostClock() - l.began }

// run runs the processes for the given duration or until ctx ends, and collects their history.
func (l *localTrial) run(ctx context.Context, lasts time.Duration) {
	defer func() {
		for _, p := range l.running {
			if p != nil {
				_ = p.cmd.Process.Kill() // in case the test failed early
			}
		}
	}()
	for place := range l.running {
		l.start(place)
	}
	for end := l.now() + int64(lasts); l.now() < end && ctx.Err() == nil; l.awaitResponses() {
		l.replace(l.rng.IntN(localProcesses), false)
		time.Sleep(aloneFor)
		for range faultsInARow {
			l.injectFault()
			time.Sleep(time.Duration(l.rng.Int64N(int64(faultEvery))))
			l.endFull(l.now())
		}
	}
	from := l.now()
	for _, p := range l.running {
		_ = p.cmd.Process.Signal(syscall.SIGTERM)
	}
	for place := range l.running {
		l.await(place, from, false)
	}
	l.history.Sort()
}

// judge returns the violations. A search that times out (checker.Undecided) is not a violation.
func (l *localTrial) judge() (findings []string, got checker.Linear) {
	got = checker.Linearizable(l.history, localSearch)
	if missing := checker.ProgressOf(l.history).Missing(); missing != "" && got.Verdict == verdict.Pass {
		got.Verdict = verdict.Undecided
		got.Findings = []checker.Finding{{What: missing}}
	}
	all := checker.Witnessed(l.history).Findings
	if got.Verdict == verdict.Violated {
		all = append(got.Findings, all...)
	}
	for _, f := range all {
		findings = append(findings, f.String())
	}
	return append(findings, l.failed...), got
}

func (l *localTrial) start(place int) {
	l.started++
	p := &localProcess{number: l.started}
	file, err := os.Create(l.historyOf(p))
	require.NoError(l.t, err)
	defer file.Close()
	p.cmd = exec.Command(l.binary, "-dir", l.locks, "-workload", l.workload, "-clients", fmt.Sprint(localClients),
		"-seed", fmt.Sprint(l.rng.Uint32()))
	p.cmd.Stdout, p.cmd.Stderr = file, &p.stderr
	require.NoError(l.t, p.cmd.Start())
	l.running[place] = p
}

func (l *localTrial) historyOf(p *localProcess) string {
	return filepath.Join(l.histories, fmt.Sprint(p.number))
}

// await waits for a process that was killed or terminated at time from, and adds its history.
func (l *localTrial) await(place int, from int64, killed bool) {
	p := l.running[place]
	hanging := time.AfterFunc(2*localCallTimeout, func() { _ = p.cmd.Process.Kill() })
	err := p.cmd.Wait()
	to := l.now()
	l.running[place] = nil
	if !hanging.Stop() {
		l.failed = append(l.failed, fmt.Sprintf("process %d did not exit", p.number))
	}
	begun := len(l.load(p)) > 0 // until then, it has no signal handler
	if err != nil && (!killed && begun || p.cmd.ProcessState.Exited()) {
		l.failed = append(l.failed, fmt.Sprintf("process %d: %v: %s", p.number, err, bytes.TrimSpace(p.stderr.Bytes())))
	}
	l.add(p, l.load(p), from, to)
}

// awaitResponses ends all faults and waits until every earlier call has returned.
func (l *localTrial) awaitResponses() {
	l.endFull(math.MaxInt64)
	asked := history.HostClock()
	for {
		late := l.pendingCall(asked)
		if late == nil {
			return
		}
		if waited := time.Duration(history.HostClock() - asked); waited > localCallTimeout {
			l.failed = append(l.failed, fmt.Sprintf("%s got no response for %v without faults", late, waited))
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// pendingCall returns a pending call that a running process made before the given time, or nil.
func (l *localTrial) pendingCall(before int64) *history.Op {
	for _, p := range l.running {
		var last [localClients]history.Op
		for _, o := range l.load(p) {
			last[o.Client%localClients] = o // renumbering a client preserves the remainder
		}
		for i := range last {
			if o := &last[i]; o.Status == history.Unknown && o.Call < before {
				return o
			}
		}
	}
	return nil
}

func (l *localTrial) load(p *localProcess) history.History {
	h, err := loadFile(l.historyOf(p), history.LoadEach)
	if err != nil {
		l.t.Fatalf("process %d: %v", p.number, err)
	}
	return h
}

// clientsMax exceeds the highest client number within a process.
const clientsMax = 1_000_000

// add adds the history of a process that exited between from and to, which also ended its sessions.
func (l *localTrial) add(p *localProcess, h history.History, from, to int64) {
	for _, o := range h {
		o.ID, o.Client, o.Node = len(l.history)+1, p.number*clientsMax+o.Client, fmt.Sprint(p.number)
		o.Call -= l.began
		if o.Return != 0 {
			o.Return -= l.began
		}
		l.history = append(l.history, o)
		if o.Kind == history.Open && o.Status == history.OK {
			l.history = append(l.history, history.Op{
				ID: len(l.history) + 1, Client: o.Client, Kind: history.Ended, Session: o.Session, Call: from, Return: to,
				Status: history.OK,
			})
		}
	}
}

func loadFile[T any](name string, load func(io.Reader) (T, error)) (none T, err error) {
	file, err := os.Open(name)
	if err != nil {
		return none, err
	}
	defer file.Close()
	return load(file)
}
