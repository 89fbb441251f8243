package fleetbed

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit/netns"
)

// A Replica is one process of a fleet.
type Replica struct {
	number    int
	host      *netns.Host
	process   *os.Process
	stoppedAt int64 // when it was terminated or killed, or 0
	killed    bool
	disk      *Disk // nil once it has been discarded or taken over
	full      bool  // its disk has been filled
	exited    chan struct{}
	err       error // of the process; set before exited is closed

	mu     sync.Mutex             // guards states
	states []history.ReplicaState // only appended to
}

func (r *Replica) String() string { return fmt.Sprintf("replica %d at %v", r.number, r.host.Address) }

// A Spec describes how a replica differs from an ordinary one, which is the zero value.
type Spec struct {
	AddressOf *Replica // has exited, and had the address
	Disk      *Disk    // instead of an empty one; the replica takes it over
	// ClockYears is how far its wall clock is ahead, or behind if negative: at most ten years.
	ClockYears int
	// PortLate is how long its port refuses connections, or with PortSilent drops their packets.
	// Its own connections work from the start, as while a sidecar or a network policy is set up.
	PortLate   time.Duration
	PortSilent bool
	// Foreign gives it another fleet's key. It takes no locks, and must be stopped before Settle.
	Foreign bool
}

// Start starts a replica, and does not wait for it.
func (f *Fleet) Start(spec Spec) *Replica {
	r := &Replica{number: len(f.all) + 1, disk: spec.Disk, exited: make(chan struct{})}
	if spec.AddressOf != nil {
		r.host = spec.AddressOf.host
		f.markUsed(r.host)
	} else {
		r.host = f.unusedHost()
	}
	if r.disk == nil {
		r.disk = f.newDisk()
	}
	log, err := os.Create(filepath.Join(f.options.Dir, fmt.Sprintf("replica%d.log", r.number)))
	require.NoError(f.t, err)
	defer log.Close()
	cmd := command(f.program(spec.ClockYears), fmt.Sprint("-client=", r.number), "-leases="+f.leases(),
		fmt.Sprint("-idle=", f.options.Idle || spec.Foreign), "-dns="+f.names.Address())
	key := f.key
	if spec.Foreign {
		key += "-foreign"
	}
	cmd.Env = []string{
		fmt.Sprint("LOCKD_PEERS=replicas.fleet.test:", port), "LOCKD_FLEET_KEY=" + key, "TMPDIR=" + r.disk.dir,
	}
	cmd.Stderr = log
	output, err := cmd.StdoutPipe()
	require.NoError(f.t, err)
	if spec.PortLate > 0 {
		time.AfterFunc(spec.PortLate, f.closePort(r.host, spec.PortSilent))
	}
	f.up.Store(r.host, true)
	f.names.list(r.host.Address, true)
	require.NoError(f.t, r.host.Enter(cmd.Start))
	r.process = cmd.Process
	f.all = append(f.all, r)
	go func() {
		defer close(r.exited)
		r.read(json.NewDecoder(output))
		r.err = cmd.Wait()
		f.names.list(r.host.Address, false)
		time.Sleep(20 * time.Millisecond) // the kernel closes the connections before the address goes
		f.up.Delete(r.host)
	}()
	return r
}

func (f *Fleet) closePort(host *netns.Host, silent bool) (open func()) {
	return f.network.AddRule(func(p netns.Packet) netns.Action {
		closed := p.To == host && p.TCP && p.Port == port
		return netns.Action{Drop: closed && silent, Reject: closed && !silent}
	})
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

// State returns what the replica has last reported, or zero before its first report.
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

// Evict sends SIGTERM to the replicas, and SIGKILL after a grace period. It does not wait.
func (f *Fleet) Evict(grace time.Duration, replicas ...*Replica) {
	f.Terminate(replicas...)
	for _, r := range replicas {
		time.AfterFunc(grace, func() { _ = r.process.Kill() }) // fails if it has left in time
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
