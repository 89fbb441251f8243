package fleetbed

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/internal/harness/netns"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/jepsen/history"
)

// A Replica is one process of a fleet.
type Replica struct {
	number    int
	host      *netns.Host
	process   *os.Process
	stoppedAt int64 // when it was terminated or killed, or 0
	killed    bool
	exited    chan struct{}
	err       error // of the process; set before exited is closed

	mu     sync.Mutex             // guards states
	states []history.ReplicaState // only appended to
}

func (r *Replica) String() string { return fmt.Sprintf("replica %d at %v", r.number, r.host.Address) }

func (f *Fleet) start(host *netns.Host) *Replica {
	r := &Replica{number: len(f.all) + 1, host: host, exited: make(chan struct{})}
	disk, err := os.MkdirTemp(f.options.Dir, "disk")
	require.NoError(f.t, err)
	log, err := os.Create(filepath.Join(f.options.Dir, fmt.Sprintf("replica%d.log", r.number)))
	require.NoError(f.t, err)
	defer log.Close()
	cmd := f.command(fmt.Sprint("-client=", r.number), "-leases="+f.leases(),
		fmt.Sprint("-idle=", f.options.Idle), fmt.Sprint("-dns=", f.names.conn.LocalAddr()))
	cmd.Env = []string{"LOCKD_PEERS=replicas.fleet.test:7600", "LOCKD_FLEET_KEY=" + f.key, "TMPDIR=" + disk}
	cmd.Stderr = log
	output, err := cmd.StdoutPipe()
	require.NoError(f.t, err)
	f.up.Store(host, true)
	f.names.list(host.Address, true)
	require.NoError(f.t, host.Enter(cmd.Start))
	r.process = cmd.Process
	f.all = append(f.all, r)
	f.hosts = append(slices.DeleteFunc(f.hosts, func(h *netns.Host) bool { return h == host }), host)
	go func() {
		defer close(r.exited)
		r.read(json.NewDecoder(output))
		r.err = cmd.Wait()
		f.names.list(host.Address, false)
		time.Sleep(20 * time.Millisecond) // the kernel closes the connections before the address goes
		f.up.Delete(host)
		_ = os.RemoveAll(disk) // only saves space
	}()
	return r
}

func (r *Replica) read(output *json.Decoder) {
	for {
		var s history.ReplicaState
		if output.Decode(&s) != nil {
			return
		}
		r.mu.Lock()
		r.states = append(r.states, s)
		r.mu.Unlock()
	}
}

func (r *Replica) journal() []history.ReplicaState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.states
}

// State returns what the replica has last reported, or zero if it has not joined yet.
func (r *Replica) State() history.ReplicaState {
	if states := r.journal(); len(states) > 0 {
		return states[len(states)-1]
	}
	return history.ReplicaState{}
}

func (r *Replica) hasExited() bool {
	select {
	case <-r.exited:
		return true
	default:
		return false
	}
}

// Refresh makes an idle replica report its state, and waits for that.
func (f *Fleet) Refresh(r *Replica) {
	before := r.State().At
	require.NoError(f.t, r.process.Signal(syscall.SIGHUP))
	f.await(func() string {
		if r.State().At == before {
			return fmt.Sprintf("%v does not report", r)
		}
		return ""
	})
}

// Terminate sends SIGTERM to the replicas, and does not wait for them.
func (f *Fleet) Terminate(replicas ...*Replica) {
	for _, r := range replicas {
		r.stoppedAt = history.HostClock()
		require.NoError(f.t, r.process.Signal(syscall.SIGTERM))
	}
}

// Kill sends SIGKILL to a replica, and waits until its address is unused. If silent, the address
// goes first, as in a power failure, so that the other replicas see no connection close.
func (f *Fleet) Kill(r *Replica, silent bool) {
	r.stoppedAt, r.killed = history.HostClock(), true
	if silent {
		f.up.Delete(r.host)
	}
	_ = r.process.Kill() // fails if it has just left
	<-r.exited
}

// Pause stops a replica with SIGSTOP for a time.
func (r *Replica) Pause(d time.Duration) {
	r.host.Pause()
	time.Sleep(d)
	r.host.Resume()
}

// CPUTime returns how long the replica's current threads have run.
func (f *Fleet) CPUTime(r *Replica) (sum time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", r.process.Pid)) // the pattern is valid
	for _, path := range threads {
		text, err := os.ReadFile(path)
		require.NoError(f.t, err)
		var ran time.Duration
		_, err = fmt.Sscan(string(text), &ran)
		require.NoError(f.t, err)
		sum += ran
	}
	return sum
}
