//go:build linux

// Package localbed runs processes that share a lock directory without a server, and kills them,
// pauses them and fills their disk. The processes are the program clients/hostlocal. The package
// needs Linux, and root only for a disk that can fill up.
package localbed

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/report"
	"github.com/lockd-io/lockd/test/kit/overlay"
)

const (
	processCount = 8 // at a time
	clientsEach  = 4 // per process

	// Clients is the number of clients at a time.
	Clients = processCount * clientsEach

	// ttl is how long a paused waiter keeps a grant that it has not collected.
	ttl = 200 * time.Millisecond
	// callTimeout is how long a call may take in the absence of faults before it counts as a hang.
	callTimeout = time.Minute
	// faultsInARow is the number of faults injected before waiting for all pending calls to return.
	faultsInARow = 10
	// aloneFor is the quiet period after the kill that precedes a series. It reveals how long
	// waiters take to get a dead process's locks.
	aloneFor = 100 * time.Millisecond
	// faultEvery is the maximum interval between faults. Faults can overlap.
	faultEvery = 200 * time.Millisecond
)

// SmallLogs returns the changes with which the program should be built. They shrink the log so that
// it is compacted several times a second, and the tail so that it is flushed even more often.
func SmallLogs() []overlay.Change {
	return []overlay.Change{
		{File: "lockapi/local/log.go", Old: "logSize = 8 << 20", New: "logSize = 16 << 10"},
		{File: "lockapi/local/tail.go", Old: "tailSize = 256 << 10", New: "tailSize = 8 << 10"},
	}
}

// A Trial is one run of the processes under faults. Set the first group of fields, and call Run
// once. All times are nanoseconds since Began.
type Trial struct {
	Program   string   // the path of hostlocal
	Workload  string   // see workload.Names
	Locks     string   // the lock directory; with FullDisk, it must be on a disk from MountDisk
	Histories string   // a directory for one file per process
	Faults    []string // at least one name from the function Faults
	Seed      uint64

	Began      time.Time
	History    history.History // a process's sessions end exactly when it does
	Injected   []report.Fault  // only those that could act
	Violations []string        // those that the history does not show

	random    *rand.Rand
	origin    int64 // Began, on history.HostClock
	running   [processCount]*process
	started   int
	fullUntil int64 // 0 unless the disk is full
}

// Run injects faults for a while, or until ctx ends. It then lets the calls return, and ends the
// processes. An error means that the trial itself has failed. No process remains in either case.
func (t *Trial) Run(ctx context.Context, lasts time.Duration) error {
	t.random = rand.New(rand.NewPCG(t.Seed, 4))
	t.Began = time.Now()
	t.origin = history.HostClock()
	defer t.killRest()
	for slot := range t.running {
		if err := t.start(slot); err != nil {
			return err
		}
	}
	for t.now() < int64(lasts) && ctx.Err() == nil {
		if err := errors.Join(t.injectSeries(), t.endFull(math.MaxInt64)); err != nil {
			return err
		}
		if err := t.awaitResponses(); err != nil {
			return err
		}
	}
	from := t.now()
	t.signalOthers(-1, syscall.SIGTERM)
	for slot := range t.running {
		if err := t.collect(slot, from, false); err != nil {
			return err
		}
	}
	t.History.Sort()
	return nil
}

func (t *Trial) now() int64 { return history.HostClock() - t.origin }

func (t *Trial) violate(format string, args ...any) {
	t.Violations = append(t.Violations, fmt.Sprintf(format, args...))
}

func (t *Trial) killRest() {
	for _, p := range t.running {
		if p != nil {
			p.signal(os.Kill)
			<-p.exited
		}
	}
}

// awaitResponses waits until every earlier call has returned.
func (t *Trial) awaitResponses() error {
	for asked := history.HostClock(); ; time.Sleep(10 * time.Millisecond) {
		late, err := t.pendingCall(asked)
		if late == nil {
			return err
		}
		if waited := time.Duration(history.HostClock() - asked); waited > callTimeout {
			t.violate("%s got no response for %v without faults", late, waited)
			return nil
		}
	}
}

// pendingCall returns a pending call that a running process made before a time on
// history.HostClock, or nil.
func (t *Trial) pendingCall(before int64) (*history.Op, error) {
	for _, p := range t.running {
		if p.hasExited() {
			continue // collect reports that
		}
		h, err := p.load()
		if err != nil {
			return nil, err
		}
		var last [clientsEach]history.Op
		for _, o := range h {
			last[o.Client%clientsEach] = o // renumbering a client preserves the remainder
		}
		for i := range last {
			if o := &last[i]; o.Status == history.Unknown && o.Call < before {
				return o, nil
			}
		}
	}
	return nil, nil
}
