//go:build linux

package localbed

import (
	"math"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/jepsen/internal/report"
)

// Names of faults.
const (
	kill       = "process-kill"
	unseenKill = "unseen-kill"
	allKill    = "all-kill"
	pause      = "process-pause"
	FullDisk   = "full-disk"
)

const (
	// Pauses are log-uniformly distributed between 1 ms and 1 s. A pause in the middle of an append
	// blocks all processes.
	pauseMin = time.Millisecond
	pauseMax = time.Second
	// unseenMax bounds how long the other processes are stopped while one is replaced.
	unseenMax = 300 * time.Millisecond
)

type fault struct {
	name    string
	weight  int
	inject  func(t *Trial, slot int) error
	meaning string
}

func catalog() []fault {
	return []fault{
		{kill, 1, (*Trial).replace, "a process is killed, and another one starts"},
		{unseenKill, 2, (*Trial).replaceUnseen, "a process is killed and replaced while all others are paused"},
		{allKill, 1, (*Trial).replaceAll, "all processes are killed, so that only the directory survives"},
		{pause, 5, (*Trial).pause, "a process is paused for up to a second"},
		{FullDisk, 1, (*Trial).fill, "the disk of the lock directory is full for up to a second"},
	}
}

// Faults returns the meaning of each fault, by name.
func Faults() map[string]string {
	meanings := make(map[string]string)
	for _, f := range catalog() {
		meanings[f.name] = f.meaning
	}
	return meanings
}

// injectSeries injects faults in quick succession.
func (t *Trial) injectSeries() error {
	var lots []fault
	for _, f := range catalog() {
		if slices.Contains(t.Faults, f.name) {
			lots = append(lots, slices.Repeat([]fault{f}, f.weight)...)
		}
	}
	if slices.Contains(t.Faults, kill) {
		if err := t.replace(t.random.IntN(processCount)); err != nil {
			return err
		}
	}
	time.Sleep(aloneFor)
	for range faultsInARow {
		if err := lots[t.random.IntN(len(lots))].inject(t, t.random.IntN(processCount)); err != nil {
			return err
		}
		time.Sleep(time.Duration(t.random.Int64N(int64(faultEvery))))
		if err := t.endFull(t.now()); err != nil {
			return err
		}
	}
	return nil
}

func (t *Trial) replace(slot int) error {
	from := t.now()
	t.running[slot].signal(os.Kill)
	return t.restart(slot, kill, from)
}

// replaceUnseen stops the other processes in the meantime. They must still detect the replacement.
func (t *Trial) replaceUnseen(slot int) error {
	from := t.now()
	t.running[slot].signal(os.Kill)
	t.signalOthers(slot, syscall.SIGSTOP)
	defer t.signalOthers(slot, syscall.SIGCONT)
	before := len(t.Injected)
	if err := t.restart(slot, unseenKill, from); err != nil {
		return err
	}
	t.awaitFirstCall(slot)
	if len(t.Injected) > before {
		t.Injected[before].End = t.now()
	}
	return nil
}

func (t *Trial) replaceAll(int) error {
	from := t.now()
	t.signalOthers(-1, os.Kill)
	for slot := range t.running {
		if err := t.restart(slot, allKill, from); err != nil {
			return err
		}
	}
	return nil
}

// restart replaces a process that was sent SIGKILL at time from. That is a fault unless the process
// had already exited.
func (t *Trial) restart(slot int, fault string, from int64) error {
	if err := t.collect(slot, from, true); err != nil {
		return err
	}
	if p := t.running[slot]; p.endedBy(syscall.SIGKILL) {
		t.note(fault, p.name(), from, t.now())
	}
	return t.start(slot)
}

// awaitFirstCall waits until a process has opened the directory. It gives up after unseenMax,
// because a stopped process can block the open.
func (t *Trial) awaitFirstCall(slot int) {
	for until := t.now() + int64(unseenMax); t.now() < until; time.Sleep(time.Millisecond) {
		if info, err := os.Stat(t.running[slot].history); err == nil && info.Size() > 0 {
			return
		}
	}
}

func (t *Trial) pause(slot int) error {
	p, now := t.running[slot], t.now()
	if now < p.pausedUntil || !p.signal(syscall.SIGSTOP) {
		return nil
	}
	d := time.Duration(float64(pauseMin) * math.Pow(float64(pauseMax/pauseMin), t.random.Float64()))
	p.pausedUntil = now + int64(d)
	time.AfterFunc(d, func() { p.signal(syscall.SIGCONT) })
	t.note(pause, p.name(), now, p.pausedUntil)
	return nil
}

func (t *Trial) note(name, target string, from, to int64) {
	t.Injected = append(t.Injected, report.Fault{Name: name, Target: target, Begin: from, End: to})
}
