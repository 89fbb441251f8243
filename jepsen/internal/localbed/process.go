//go:build linux

package localbed

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/leftover"
)

// A process runs clients, and writes their history to a file.
type process struct {
	number      int
	history     string // the file
	cmd         *exec.Cmd
	stderr      bytes.Buffer
	exited      chan struct{}
	pausedUntil int64
}

func (t *Trial) start(slot int) error {
	t.started++
	p := &process{
		number: t.started, history: filepath.Join(t.Histories, fmt.Sprint(t.started)), exited: make(chan struct{}),
	}
	file, err := os.Create(p.history)
	if err != nil {
		return err
	}
	defer file.Close()
	p.cmd = exec.Command(t.Program, "-dir", t.Locks, "-workload", t.Workload, "-clients", fmt.Sprint(clientsEach),
		"-ttl", ttl.String(), "-seed", fmt.Sprint(t.random.Uint32()))
	p.cmd.Stdout = file
	p.cmd.Stderr = &p.stderr
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL} // no Ctrl-C
	if err := p.cmd.Start(); err != nil {
		return err
	}
	go func() {
		defer close(p.exited)
		_ = p.cmd.Wait() // ProcessState has the outcome
	}()
	t.running[slot] = p
	return nil
}

// Leftovers returns the holders that remain after Run, as one more process reads them.
func (t *Trial) Leftovers() (left []checker.Leftover, err error) {
	ctx, done := context.WithTimeout(context.Background(), 2*callTimeout)
	defer done()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, t.Program, "-dir", t.Locks, "-ttl", ttl.String(), "-leftovers")
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &left)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w: %s", leftover.ErrUnread, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return left, nil
}

func (p *process) name() string { return fmt.Sprint("process ", p.number) }

// signal reports whether the process still ran.
func (p *process) signal(s os.Signal) bool { return p.cmd.Process.Signal(s) == nil }

func (p *process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// endedBy reports whether a signal ended the process, which must have exited.
func (p *process) endedBy(s syscall.Signal) bool {
	status, _ := p.cmd.ProcessState.Sys().(syscall.WaitStatus)
	return status.Signal() == s
}

func (p *process) load() (history.History, error) {
	file, err := os.Open(p.history)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	h, err := history.LoadEach(file)
	if err != nil {
		return nil, fmt.Errorf("the history of %s: %w", p.name(), err)
	}
	return h, nil
}

func (t *Trial) signalOthers(slot int, s os.Signal) {
	for other, p := range t.running {
		if other != slot {
			p.signal(s)
		}
	}
}

// collect waits for a process that was killed or terminated at time from, and adds its history.
func (t *Trial) collect(slot int, from int64, killed bool) error {
	p := t.running[slot]
	hanging := time.AfterFunc(2*callTimeout, func() { p.signal(os.Kill) })
	<-p.exited
	to := t.now()
	if !hanging.Stop() {
		t.violate("%s did not exit", p.name())
	}
	h, err := p.load()
	switch {
	case p.cmd.ProcessState.Success():
	case killed && p.endedBy(syscall.SIGKILL):
	case len(h) == 0 && p.endedBy(syscall.SIGTERM): // it had no signal handler yet
	default:
		t.violate("%s: %v: %s", p.name(), p.cmd.ProcessState, bytes.TrimSpace(p.stderr.Bytes()))
	}
	t.add(p, h, from, to)
	return err
}

// clientsMax exceeds the highest client number within a process.
const clientsMax = 1_000_000

// add adds the history of a process that exited between from and to, which also ended its sessions.
func (t *Trial) add(p *process, h history.History, from, to int64) {
	for _, o := range h {
		o.ID = len(t.History) + 1
		o.Client += p.number * clientsMax
		o.Node = fmt.Sprint(p.number)
		o.Call -= t.origin
		if o.Return != 0 {
			o.Return -= t.origin
		}
		if mayBeReclaimed(&o, to) {
			o.Code = history.Abandoned
		}
		t.History = append(t.History, o)
		if o.Kind == history.Open && o.Status == history.OK {
			t.History = append(t.History, history.Op{
				ID: len(t.History) + 1, Client: o.Client, Kind: history.Ended, Session: o.Session, Call: from, Return: to,
				Status: history.OK,
			})
		}
	}
}

// mayBeReclaimed reports whether another process could have withdrawn o without its client ever
// learning that, because the client's process exited at time end. A grant that a waiter does not
// collect passes on after the TTL. A waiter that survives records that withdrawal itself.
func mayBeReclaimed(o *history.Op, end int64) bool {
	return o.Kind == history.Acquire && o.Status == history.Unknown && o.Wait > 0 && end-o.Call >= int64(ttl)
}
