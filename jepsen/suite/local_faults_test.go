//go:build root

package suite_test

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/internal/report"
	"github.com/lockd-io/lockd/test/kit/volume"
)

// Faults of a localTrial.
const (
	killed     = "a process is killed"
	stopped    = "a process is stopped"
	allStopped = "all others are stopped"
	diskFull   = "the disk is full"
)

const (
	// faultsInARow is the number of faults injected before waiting for all pending calls to return.
	faultsInARow = 10
	// aloneFor is the quiet period after the first fault of a series, which is a kill. It reveals
	// how long waiters take to get a dead process's locks.
	aloneFor = 100 * time.Millisecond
	// faultEvery is the maximum interval between faults. Faults can overlap.
	faultEvery = 200 * time.Millisecond
	// Pauses are log-uniformly distributed between 1 ms and 1 s. A pause in the middle of an append
	// blocks all processes.
	localPauseMin = time.Millisecond
	localPauseMax = time.Second
	// unseenMax bounds how long the other processes are stopped while one is replaced.
	unseenMax = 300 * time.Millisecond
	// fullMax bounds how long the disk stays full.
	fullMax = time.Second
)

// injectFault kills or stops a process, or fills the disk.
func (l *localTrial) injectFault() {
	switch place, n := l.rng.IntN(localProcesses), l.rng.IntN(10); {
	case n < 1:
		l.replaceAll()
	case n < 4:
		l.replace(place, n < 3)
	case n < 9:
		l.pause(place)
	default:
		l.fill()
	}
}

// replace kills a process and starts a new one. If unseen is set, the other processes are stopped
// in the meantime, and must still detect the replacement.
func (l *localTrial) replace(place int, unseen bool) {
	p, from := l.running[place], l.now()
	_ = p.cmd.Process.Kill()
	if unseen {
		l.signalOthers(place, syscall.SIGSTOP)
	}
	l.await(place, from, true)
	l.note(killed, p.number, from, l.now())
	l.start(place)
	if unseen {
		l.awaitFirstCall(place)
		l.signalOthers(place, syscall.SIGCONT)
		l.note(allStopped, 0, from, l.now())
	}
}

// replaceAll kills all processes together, so that only the state in the directory survives.
func (l *localTrial) replaceAll() {
	from := l.now()
	for _, p := range l.running {
		_ = p.cmd.Process.Kill()
	}
	for place, p := range l.running {
		l.await(place, from, true)
		l.note(killed, p.number, from, l.now())
		l.start(place)
	}
}

func (l *localTrial) signalOthers(place int, s syscall.Signal) {
	for other, p := range l.running {
		if other != place {
			_ = p.cmd.Process.Signal(s)
		}
	}
}

// awaitFirstCall waits until a process has opened the directory. It gives up after unseenMax,
// because a stopped process can block the open.
func (l *localTrial) awaitFirstCall(place int) {
	for until := l.now() + int64(unseenMax); l.now() < until; time.Sleep(time.Millisecond) {
		if info, err := os.Stat(l.historyOf(l.running[place])); err == nil && info.Size() > 0 {
			return
		}
	}
}

// pause stops a process for a while.
func (l *localTrial) pause(place int) {
	p, now := l.running[place], l.now()
	if now < p.pausedUntil {
		return
	}
	d := time.Duration(float64(localPauseMin) * math.Pow(float64(localPauseMax/localPauseMin), l.rng.Float64()))
	p.pausedUntil = now + int64(d)
	_ = p.cmd.Process.Signal(syscall.SIGSTOP)
	time.AfterFunc(d, func() { _ = p.cmd.Process.Signal(syscall.SIGCONT) })
	l.note(stopped, p.number, now, p.pausedUntil)
}

// fill fills the disk for a while.
func (l *localTrial) fill() {
	if l.fullUntil != 0 {
		return
	}
	from := l.now()
	file, err := os.Create(l.filling())
	if err == nil {
		for block := make([]byte, 64<<10); err == nil; {
			_, err = file.Write(block)
		}
		err = cmp.Or(file.Close(), err)
	}
	require.ErrorIs(l.t, err, syscall.ENOSPC)
	l.fullUntil = l.now() + l.rng.Int64N(int64(fullMax))
	l.note(diskFull, 0, from, l.fullUntil)
}

// filling is the file that fills the disk.
func (l *localTrial) filling() string { return filepath.Join(l.locks, "filling") }

// endFull frees the disk space once fullUntil has passed.
func (l *localTrial) endFull(now int64) {
	if l.fullUntil == 0 || now < l.fullUntil {
		return
	}
	l.fullUntil = 0
	require.NoError(l.t, os.Remove(l.filling()))
}

func (l *localTrial) note(name string, process int, from, to int64) {
	l.faults = append(l.faults, report.Fault{Name: name, Target: fmt.Sprint(process), Begin: from, End: to})
}

// mountLocks mounts a small ext4 image or tmpfs for the duration of the test.
func mountLocks(t *testing.T, ext4 bool) (dir string) {
	t.Helper()
	if ext4 {
		return volume.Ext4(t, 12<<20).Dir
	}
	return volume.Tmpfs(t, 4<<20)
}
