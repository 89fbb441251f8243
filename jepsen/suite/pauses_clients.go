//go:build linux

package suite

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
)

const (
	processesMax      = 5 // processes at a time
	clientsPerProcess = 2 // applications per process
	pausedTTL         = 1500 * time.Millisecond
	// pauseMax is the longest pause. Most pauses outlast the TTL, and some end just short of it.
	pauseMax = pausedTTL * 5 / 2
	// pauseEvery is the maximum interval between pauses. Pauses of different processes can overlap.
	pauseEvery = 1500 * time.Millisecond
	// wakeMax bounds how long a process runs between back-to-back pauses.
	wakeMax = 5 * time.Millisecond
	// aimMax is how long to wait for a client to be between its read and its write. It exceeds the
	// time for which a paused client's session can block other clients.
	aimMax = 2 * pausedTTL
)

// Faults of client processes, in reports.
const (
	clientPause = "client-pause"
	clientKill  = "client-kill"
)

// pausedClients are client processes that share one resource while being paused and killed.
type pausedClients struct {
	*trial
	resource *workload.Resource
	address  string // of the resource
	random   *rand.Rand
	origin   int64                        // the holds' time 0, on history.HostClock
	running  [processesMax]*clientProcess // one per slot
	all      []*clientProcess             // including the killed ones

	pauses, long, kills int
}

// A clientProcess is one process that runs clients.
type clientProcess struct {
	*program
	firstClient        int // the number of its first client
	dir                string
	pausedAt, resumeAt time.Time // zero while it runs
	killed             bool
}

func (c *clientProcess) isPaused() bool { return !c.resumeAt.IsZero() }

// signal reports whether the process still ran.
func (c *clientProcess) signal(s os.Signal) bool { return c.Cmd.Process.Signal(s) == nil }

// start starts a new process in a slot.
func (p *pausedClients) start(slot int) (err error) {
	c := &clientProcess{firstClient: 1 + len(p.all)*clientsPerProcess}
	c.dir = filepath.Join(p.Scratch, fmt.Sprint("clients-", c.firstClient))
	cmd := p.Rig.Command(context.Background(), p.Jepsen, "test", "--endpoints", p.Rig.Endpoints(),
		"--workload", "engine", "--prefix", "pauses/", "--resource", p.address,
		"--first-client", fmt.Sprint(c.firstClient), "--clients", fmt.Sprint(clientsPerProcess),
		"--ttl", pausedTTL.String(), "--time", p.clientsTime(), "--seed", fmt.Sprint(p.Seed), "--out", c.dir, "--json")
	name := fmt.Sprintf("clients %d-%d", c.firstClient, c.firstClient+clientsPerProcess-1)
	if c.program, err = p.startProgram(name, cmd); err != nil {
		return err
	}
	p.running[slot] = c
	p.all = append(p.all, c)
	return nil
}

// disturb pauses processes, and occasionally kills one, until ctx ends. Two times out of three it
// targets a client between its read and its write, because most other clients are only waiting for
// the lock.
func (p *pausedClients) disturb(ctx context.Context) (err error) {
	for next, aimed := time.Now(), false; ctx.Err() == nil && err == nil; time.Sleep(time.Millisecond) {
		p.resumeDue()
		now, slot := time.Now(), p.slotAtWork()
		if now.After(next.Add(aimMax)) || !aimed {
			slot = p.random.IntN(processesMax)
		}
		if now.Before(next) || slot < 0 {
			continue
		}
		if aimed { // it has just read: pause at a random point before the write
			time.Sleep(p.upTo(workload.RemoteWork))
		}
		err = p.pauseOrKill(slot)
		if p.random.IntN(3) == 0 {
			err = errors.Join(err, p.pauseOrKill(p.random.IntN(processesMax)))
		}
		next = now.Add(pauseEvery/3 + p.upTo(pauseEvery*2/3))
		aimed = p.random.IntN(3) > 0
	}
	for _, c := range p.running {
		p.endPause(c)
	}
	return err
}

func (p *pausedClients) upTo(d time.Duration) time.Duration {
	return time.Duration(p.random.Int64N(int64(d)))
}

// resumeDue resumes the processes whose pauses are over.
func (p *pausedClients) resumeDue() {
	for _, c := range p.running {
		if !c.isPaused() || time.Now().Before(c.resumeAt) {
			continue
		}
		p.endPause(c)
		if p.random.IntN(3) == 0 { // pause again right away, so that it reads stale responses
			time.Sleep(p.upTo(wakeMax))
			p.pause(c)
		}
	}
}

// slotAtWork returns the slot of the process whose client is between its read and its write, or -1
// if there is none or it is paused.
func (p *pausedClients) slotAtWork() int {
	client := p.tally().AtWork
	return slices.IndexFunc(p.running[:], func(c *clientProcess) bool {
		return client >= c.firstClient && client < c.firstClient+clientsPerProcess && !c.isPaused()
	})
}

func (p *pausedClients) pauseOrKill(slot int) error {
	c := p.running[slot]
	if p.random.IntN(8) > 0 {
		p.pause(c)
		return nil
	}
	if c.signal(os.Kill) { // paused or not
		c.killed = true
		p.kills++
		p.Fault(clientKill, c.name, time.Now(), time.Now())
	}
	p.endPause(c)
	return p.start(slot)
}

func (p *pausedClients) pause(c *clientProcess) {
	if c.isPaused() || !c.signal(syscall.SIGSTOP) {
		return
	}
	c.pausedAt = time.Now()
	c.resumeAt = c.pausedAt.Add(p.upTo(pauseMax))
}

// endPause resumes a process if it is paused, and records the pause as it really was.
func (p *pausedClients) endPause(c *clientProcess) {
	if !c.isPaused() {
		return
	}
	c.signal(syscall.SIGCONT)
	c.resumeAt = time.Time{}
	p.Fault(clientPause, c.name, c.pausedAt, time.Now())
	p.pauses++
	if time.Since(c.pausedAt) > pausedTTL {
		p.long++
	}
}

// stop ends the processes, and reports their own verdicts. It returns the holds of all, including
// the killed ones.
func (p *pausedClients) stop() (all []history.Hold, err error) {
	for _, c := range p.running {
		c.signal(syscall.SIGTERM) // a background job and its children ignore SIGINT
	}
	for _, c := range p.all {
		if err := p.reportVerdict(c); err != nil {
			return nil, err
		}
		holds, err := c.holds()
		if err != nil {
			return nil, fmt.Errorf("the holds of %s: %w", c.name, err)
		}
		for _, h := range holds {
			h.From -= p.origin
			h.To -= p.origin
			all = append(all, h)
		}
	}
	return all, nil
}

// reportVerdict waits until a process has exited, and passes on what it has found itself.
func (p *pausedClients) reportVerdict(c *clientProcess) error {
	select {
	case <-c.Exited():
	case <-time.After(exitTimeout):
		c.Kill()
	}
	if c.killed {
		return nil
	}
	output, err := os.ReadFile(c.records)
	if err != nil {
		return err
	}
	var got jepsen.Result
	switch err := json.Unmarshal(output, &got); {
	case err != nil:
		p.Doubt("%s ended without a verdict: %v\n%s", c.name, c.Cmd.ProcessState, &c.Stderr)
	case got.Verdict == jepsen.Violated:
		p.Violation("%s: %s", c.name, strings.Join(got.Findings, "; "))
	case got.Verdict != jepsen.Pass && got.Operations > 0: // the last process might never have held the lock
		p.Doubt("%s: %s", c.name, strings.Join(got.Findings, "; "))
	}
	return nil
}

func (c *clientProcess) holds() ([]history.Hold, error) {
	text, err := os.ReadFile(filepath.Join(c.dir, "holds.jsonl"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // it was killed at its start, or has no verdict either
	}
	if err != nil {
		return nil, err
	}
	return history.LoadHolds(history.CompleteLines(text))
}
