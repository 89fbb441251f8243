package child

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// commandPID is the pid and group of a simulated command. No real process has such a high pid.
const commandPID = 1 << 30

// A host simulates /proc and kill(2), so that tests can check on virtual time which signals are
// sent when. Each of the command's processes is described by words, the first of which is its name:
//
//	job       it has its own process group
//	setsid    it has its own session
//	stopped   it is stopped already
//	stubborn  it handles SIGTERM, and keeps running
//	async     it ignores SIGINT and SIGQUIT
//	nohup     it ignores SIGHUP
//	child     it is a child of the previous process, and in its group
//	blocked   it is in a system call, and does not stop
//	denied    it belongs to another user
//	hidden    /proc does not show it
//	zombie    it has ended
type host struct {
	start     time.Time
	processes map[int]processInfo
	words     map[int]string
	received  []string // "index signal@time", for each SIGTERM and the first of any other signal
	warnings  int
}

// simulate calls test with the supervisor of a simulated command, whose grace period is a second.
func simulate(t *testing.T, valid time.Duration, processes string, test func(*testing.T, *host, *supervisor)) {
	t.Run(processes, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			h := &host{start: time.Now(), processes: map[int]processInfo{}, words: map[int]string{}}
			for i, words := range strings.Split(processes, ",") {
				r := processInfo{pid: commandPID + i, parent: os.Getpid(), group: commandPID, state: 'S'}
				h.words[r.pid] = words
				r.zombie = h.is(r.pid, "zombie")
				if h.is(r.pid, "child") {
					r.parent, r.group = r.pid-1, h.processes[r.pid-1].group
				}
				r.name = strings.Fields(words)[0]
				if h.is(r.pid, "setsid") {
					r.session = r.pid
				}
				if h.is(r.pid, "async") {
					r.ignored = 1<<(unix.SIGINT-1) | 1<<(unix.SIGQUIT-1)
				}
				if h.is(r.pid, "nohup") {
					r.ignored = 1 << (unix.SIGHUP - 1)
				}
				if h.is(r.pid, "job") {
					r.group = r.pid
				}
				if h.is(r.pid, "stopped") {
					r.state = 'T'
				}
				h.processes[r.pid] = r
			}
			test(t, h, &supervisor{
				grant: newGrant(valid), grace: time.Second, leaseGrace: time.Second, terminal: &terminal{fd: -1},
				process: &process{
					pid: commandPID, send: h.send, scan: h.scan, told: map[int]unix.Signal{}, ended: make(chan struct{}),
				},
				warn: func(string) { h.warnings++ }, leftovers: new(Command).leftovers,
			})
		})
	})
}

func (h *host) is(pid int, word string) bool { return strings.Contains(h.words[pid], word) }

func (h *host) scan() map[int]processInfo {
	visible := maps.Clone(h.processes)
	maps.DeleteFunc(visible, func(pid int, _ processInfo) bool { return h.is(pid, "hidden") })
	for pid, r := range visible {
		if _, exists := h.processes[r.parent]; !exists {
			r.parent = os.Getpid()
			visible[pid] = r
		}
	}
	return visible
}

func (h *host) send(to int, sig unix.Signal) error {
	var err error = unix.ESRCH
	for pid, r := range h.processes {
		switch {
		case pid != to && r.group != -to:
		case !h.is(pid, "denied"):
			h.deliver(r, sig)
			err = nil
		case err != nil:
			err = unix.EPERM
		}
	}
	return err
}

func (h *host) deliver(r processInfo, sig unix.Signal) {
	if r.zombie {
		return
	}
	event := fmt.Sprintf("%d %s@", r.pid-commandPID, unix.SignalName(sig)[len("SIG"):])
	if sig == unix.SIGTERM || !strings.Contains(strings.Join(h.received, ""), event) {
		h.received = append(h.received, event+time.Since(h.start).String())
	}
	if sig == unix.SIGKILL { // a stop at the same instant is part of the kill
		stop := strings.Replace(event, "KILL", "STOP", 1) + time.Since(h.start).String()
		h.received = slices.DeleteFunc(h.received, func(e string) bool { return e == stop })
	}
	switch {
	case sig == unix.SIGKILL, sig == unix.SIGTERM && !h.is(r.pid, "stubborn"):
		delete(h.processes, r.pid)
		return
	case sig == unix.SIGSTOP && !h.is(r.pid, "blocked"):
		r.state = 'T'
	case sig == unix.SIGCONT:
		r.state = 'S'
	}
	h.processes[r.pid] = r
}

// want checks the elapsed virtual time and the signals that processes have received, in
// alphabetical order.
func (h *host) want(t *testing.T, took time.Duration, received string) {
	t.Helper()
	got := strings.Join(slices.Sorted(slices.Values(h.received)), ", ")
	if time.Since(h.start) != took || got != received {
		t.Errorf("%q after %v, want %q after %v", got, time.Since(h.start), received, took)
	}
}
