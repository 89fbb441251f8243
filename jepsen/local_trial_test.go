//go:build jepsen || planted

package jepsen_test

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

	"github.com/lockd-io/lockd/jepsen/faults/overlay"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/report"
	"github.com/lockd-io/lockd/jepsen/verdict"
)

const (
	localProcesses = 8 // at a time
	localClients   = 4 // in each
	// localPatience is how long an answer may take without faults. Then the service hangs.
	localPatience = time.Minute
	// localSearch is for each group of names.
	localSearch = time.Minute
)

// smallLogs makes logs that are replaced several times a second, and tails that are flushed even
// more often.
var smallLogs = []overlay.Change{
	{File: "lockapi/local/log.go", Old: "logSize = 8 << 20", New: "logSize = 16 << 10"},
	{File: "lockapi/local/tail.go", Old: "tailSize = 256 << 10", New: "tailSize = 8 << 10"},
}

// buildLocalClients builds the program of the clients, with small logs and with the edits of a planted fault.
func buildLocalClients(t *testing.T, binary string, fault ...overlay.Edit) {
	t.Helper()
	description, err := overlay.Mutant(fault).Write("..", t.TempDir(), smallLogs...)
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("go", "build", "-overlay", description, "-o", binary, "./localclients").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// A localTrial has processes of clients that share the locks of a directory, without a server, while
// faults are injected (local_faults_test.go). Its times are those since it began.
type localTrial struct {
	t         *testing.T
	binary    string
	workload  string
	histories string // directory: a file of each process
	locks     string // directory: a disk of its own
	rng       *rand.Rand
	began     int64
	running   [localProcesses]*localProcess
	started   int
	fullUntil int64 // 0 unless the disk is full

	history history.History // of the processes that have ended
	faults  []report.Fault
	failed  []string // what is wrong, but not in the history
}

// A localProcess is one process of clients.
type localProcess struct {
	number      int
	cmd         *exec.Cmd
	stderr      bytes.Buffer
	pausedUntil int64
}

func newLocalTrial(t *testing.T, binary, workload string, ext4 bool, seed uint64) *localTrial {
	return &localTrial{
		t: t, binary: binary, workload: workload, histories: t.TempDir(), locks: mountLocks(t, ext4),
		rng: rand.New(rand.NewPCG(seed, 4)), began: history.MachineClock(),
	}
}

func (l *localTrial) now() int64 { return history.MachineClock() - l.began }

// run runs the processes for a time, or until ctx ends, and collects their history.
func (l *localTrial) run(ctx context.Context, lasts time.Duration) {
	defer func() {
		for _, p := range l.running {
			if p != nil {
				_ = p.cmd.Process.Kill() // if the test has failed before the end
			}
		}
	}()
	for place := range l.running {
		l.start(place)
	}
	for end := l.now() + int64(lasts); l.now() < end && ctx.Err() == nil; l.awaitAnswers() {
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

// judge says what is wrong. That no order was found in time (verdict.Undecided) is no finding.
func (l *localTrial) judge() (findings []string, got verdict.Linear) {
	got = verdict.Linearizable(l.history, localSearch)
	all := verdict.Witnessed(l.history).Findings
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
	if err != nil {
		l.t.Fatal(err)
	}
	defer file.Close()
	p.cmd = exec.Command(l.binary, "-dir", l.locks, "-workload", l.workload, "-clients", fmt.Sprint(localClients),
		"-seed", fmt.Sprint(l.rng.Uint32()))
	p.cmd.Stdout, p.cmd.Stderr = file, &p.stderr
	if err := p.cmd.Start(); err != nil {
		l.t.Fatal(err)
	}
	l.running[place] = p
}

func (l *localTrial) historyOf(p *localProcess) string {
	return filepath.Join(l.histories, fmt.Sprint(p.number))
}

// await waits for the end of a process that was killed at a time, or told to end, and adds its history.
func (l *localTrial) await(place int, from int64, killed bool) {
	p := l.running[place]
	hanging := time.AfterFunc(2*localPatience, func() { _ = p.cmd.Process.Kill() })
	err := p.cmd.Wait()
	to := l.now()
	l.running[place] = nil
	if !hanging.Stop() {
		l.failed = append(l.failed, fmt.Sprintf("process %d did not end", p.number))
	}
	begun := len(l.load(p)) > 0 // before that, a process does not know what to do with a signal
	if err != nil && (!killed && begun || p.cmd.ProcessState.Exited()) {
		l.failed = append(l.failed, fmt.Sprintf("process %d: %v: %s", p.number, err, bytes.TrimSpace(p.stderr.Bytes())))
	}
	l.add(p, l.load(p), from, to)
}

// awaitAnswers ends all faults, and waits until everything that was asked before is answered.
func (l *localTrial) awaitAnswers() {
	l.endFull(math.MaxInt64)
	asked := history.MachineClock()
	for {
		late := l.unanswered(asked)
		if late == nil {
			return
		}
		if waited := time.Duration(history.MachineClock() - asked); waited > localPatience {
			l.failed = append(l.failed, fmt.Sprintf("%s had no answer for %v without faults", late, waited))
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// unanswered returns a call that a running process made before a time, and that is not answered yet.
func (l *localTrial) unanswered(before int64) *history.Op {
	for _, p := range l.running {
		var last [localClients]history.Op
		for _, o := range l.load(p) {
			last[o.Client%localClients] = o // a client that becomes another keeps its remainder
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

// clientsMax is more than the clients of a process become.
const clientsMax = 1_000_000

// add adds the history of a process that has ended between two times, and its sessions with it.
func (l *localTrial) add(p *localProcess, h history.History, from, to int64) {
	for _, o := range h {
		o.ID, o.Client, o.Node = len(l.history)+1, p.number*clientsMax+o.Client, fmt.Sprint(p.number)
		if o.Call -= l.began; o.Return != 0 {
			o.Return -= l.began
		}
		l.history = append(l.history, o)
		if o.Kind == history.Open && o.Status == history.OK {
			l.history = append(l.history, history.Op{
				ID: len(l.history) + 1, Client: o.Client, Kind: history.Ended, Session: o.Session, Call: from, Return: to, Status: history.OK,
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
