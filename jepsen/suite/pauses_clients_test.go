//go:build root

package suite_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/test/kit/servers"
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
	// calmEnd is the final period in which no process is paused or killed.
	calmEnd = 5 * time.Second
)

// pausedClients are client processes that share one resource while being paused and killed.
type pausedClients struct {
	t            *testing.T
	r            *testbed.Rig
	dir          string
	resource     string     // its address
	clientAtWork func() int // the client that is between reading and writing
	rng          *rand.Rand
	end          time.Time
	running      [processesMax]*clientProcess // one per slot
	all          []*clientProcess             // including the killed ones

	pauses, long, kills int
}

// A clientProcess is one process that runs clients.
type clientProcess struct {
	firstClient    int // the number of its first client
	dir            string
	cmd            *exec.Cmd
	stdout, stderr bytes.Buffer
	done           chan error // receives the exit status
	resumeAt       time.Time  // end of the pause; zero while running
	killed         bool
}

// startPausedClients starts all processes.
func startPausedClients(t *testing.T, r *testbed.Rig, dir, resource string, clientAtWork func() int) *pausedClients {
	p := &pausedClients{
		t: t, r: r, dir: dir, resource: resource, clientAtWork: clientAtWork, rng: rand.New(rand.NewPCG(*seed, 3)),
		end: time.Now().Add(*duration),
	}
	t.Cleanup(p.killAll) // before the resource waits for them to disconnect
	for i := range p.running {
		p.start(i)
	}
	return p
}

// start starts a new process in the given slot.
func (p *pausedClients) start(place int) {
	p.t.Helper()
	c := &clientProcess{firstClient: 1 + len(p.all)*clientsPerProcess, done: make(chan error, 1)}
	c.dir = filepath.Join(p.dir, fmt.Sprintf("clients-%d", c.firstClient))
	c.cmd = p.r.Command(context.Background(), servers.Jepsen(p.t), "test", "--endpoints", p.r.Endpoints(),
		"--workload", "engine", "--prefix", "pauses/",
		"--resource", p.resource, "--first-client", fmt.Sprint(c.firstClient), "--clients", fmt.Sprint(clientsPerProcess),
		"--ttl", pausedTTL.String(),
		"--time", time.Until(p.end).String(), "--seed", fmt.Sprint(*seed), "--out", c.dir, "--json")
	c.cmd.Stdout, c.cmd.Stderr = &c.stdout, &c.stderr
	require.NoError(p.t, c.cmd.Start())
	go func() { c.done <- c.cmd.Wait() }()
	p.running[place] = c
	p.all = append(p.all, c)
}

// run pauses processes, and occasionally kills one, until the last calmEnd of the run. Two times
// out of three it targets a client between its read and its write, because most other clients are
// only waiting for the lock.
func (p *pausedClients) run() {
	next, aimed := time.Now(), false
	for now := next; time.Until(p.end) > calmEnd; now = time.Now() {
		for _, c := range p.running {
			if !c.resumeAt.IsZero() && now.After(c.resumeAt) {
				c.resume()
				if p.rng.IntN(3) == 0 { // pause again right away, so that it reads stale responses
					time.Sleep(time.Duration(p.rng.Int64N(int64(wakeMax))))
					p.pause(c, now)
				}
			}
		}
		place := p.processAtWork()
		if now.After(next.Add(aimMax)) || !aimed {
			place = p.rng.IntN(processesMax)
		}
		if now.After(next) && place >= 0 {
			if aimed { // it has just read: pause at a random point before the write
				time.Sleep(time.Duration(p.rng.Int64N(int64(workload.RemoteWork))))
			}
			p.pauseOrKill(place, now)
			if p.rng.IntN(3) == 0 {
				p.pauseOrKill(p.rng.IntN(processesMax), now)
			}
			next = now.Add(pauseEvery/3 + time.Duration(p.rng.Int64N(int64(pauseEvery)*2/3)))
			aimed = p.rng.IntN(3) > 0
		}
		time.Sleep(time.Millisecond)
	}
	for _, c := range p.running {
		c.resume()
	}
}

// processAtWork returns the slot of the process whose client is between its read and its write, or
// -1 if there is none or it is paused.
func (p *pausedClients) processAtWork() int {
	client := p.clientAtWork()
	for i, c := range p.running {
		if client >= c.firstClient && client < c.firstClient+clientsPerProcess && c.resumeAt.IsZero() {
			return i
		}
	}
	return -1
}

func (p *pausedClients) pauseOrKill(place int, now time.Time) {
	c := p.running[place]
	if p.rng.IntN(8) == 0 { // paused or not
		c.killed = true
		_ = c.cmd.Process.Kill()
		p.kills++
		p.start(place)
		return
	}
	if c.resumeAt.IsZero() {
		p.pause(c, now)
	}
}

func (p *pausedClients) pause(c *clientProcess, now time.Time) {
	_ = c.cmd.Process.Signal(syscall.SIGSTOP)
	d := time.Duration(p.rng.Int64N(int64(pauseMax)))
	c.resumeAt = now.Add(d)
	p.pauses++
	if d > pausedTTL {
		p.long++
	}
}

func (c *clientProcess) resume() {
	c.resumeAt = time.Time{}
	_ = c.cmd.Process.Signal(syscall.SIGCONT)
}

// wait waits until all processes have ended, and checks their verdicts.
func (p *pausedClients) wait() {
	p.t.Helper()
	for _, c := range p.all {
		ended := <-c.done
		c.done <- ended
		if c.killed {
			continue
		}
		var got struct {
			Verdict    string
			Operations int
		}
		if err := json.Unmarshal(c.stdout.Bytes(), &got); err != nil {
			p.t.Errorf("clients from %d: %v, %v: %s", c.firstClient, ended, err, c.stderr.String())
			continue
		}
		// The last process might never have acquired the lock.
		if got.Verdict != "pass" && !(got.Verdict == "undecided" && got.Operations == 0) {
			p.t.Errorf("clients from %d: %v: %s", c.firstClient, ended, c.stdout.String())
		}
	}
}

// killAll kills the processes that still run.
func (p *pausedClients) killAll() {
	for _, c := range p.all {
		_ = c.cmd.Process.Kill()
		c.done <- <-c.done
	}
}

// leases returns the leases of all processes, including the killed ones.
func (p *pausedClients) leases() (all []history.Hold) {
	p.t.Helper()
	for _, c := range p.all {
		leases, err := loadFile(filepath.Join(c.dir, "holds.jsonl"), history.LoadHolds)
		if errors.Is(err, os.ErrNotExist) && c.killed {
			continue // it was killed before it wrote any
		}
		assert.NoError(p.t, err, c.dir)
		all = append(all, leases...)
	}
	return all
}

func (p *pausedClients) clients() int { return len(p.all) * clientsPerProcess }

// summary says how often processes were paused and killed.
func (p *pausedClients) summary() string {
	return fmt.Sprintf("%d pauses, %d of them longer than the TTL of %v, %d kills", p.pauses, p.long, pausedTTL, p.kills)
}
