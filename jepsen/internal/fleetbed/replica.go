//go:build linux

package fleetbed

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit/netns"
)

// A Replica is one process of a fleet.
type Replica struct {
	number    int
	host      *netns.Host
	process   *os.Process // nil if it could not be started
	startedAt int64       // on history.HostClock, like the other times
	stoppedAt int64       // when it was first terminated or killed, or 0
	disk      *Disk       // nil once it has been discarded or taken over
	full      bool        // its disk has been filled

	exited   chan struct{} // closed after the fields below are set
	exitedAt int64
	exit     *os.ProcessState

	mu     sync.Mutex             // guards states
	states []history.ReplicaState // only appended to
}

func (r *Replica) String() string { return fmt.Sprintf("replica %s at %v", r.name(), r.host.Address) }

// name is the replica's name in the report, and that of its log.
func (r *Replica) name() string { return fmt.Sprint("r", r.number) }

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
	r := &Replica{number: len(f.all) + 1, disk: spec.Disk, startedAt: history.HostClock(), exited: make(chan struct{})}
	if spec.AddressOf != nil {
		r.host = spec.AddressOf.host
		f.markUsed(r.host)
	} else {
		r.host = f.unusedHost()
	}
	if err := f.launch(r, spec); err != nil {
		f.failed = errors.Join(f.failed, fmt.Errorf("start %v: %w", r, err))
		close(r.exited)
		return r
	}
	f.all = append(f.all, r)
	return r
}

func (f *Fleet) launch(r *Replica, spec Spec) (err error) {
	if r.disk == nil {
		if r.disk, err = f.newDisk(); err != nil {
			return err
		}
	}
	program, err := f.program(spec.ClockYears)
	if err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(f.options.Dir, r.name()+".log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := command(program, fmt.Sprint("-client=", r.number), "-holds="+f.holdsFile(),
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
	if err != nil {
		return err
	}
	if spec.PortLate > 0 {
		time.AfterFunc(spec.PortLate, f.closePort(r.host, spec.PortSilent))
	}
	f.up.Store(r.host, true)
	f.names.list(r.host.Address, true)
	if err := r.host.Enter(cmd.Start); err != nil {
		return err
	}
	r.process = cmd.Process
	go f.follow(r, cmd, output)
	return nil
}

// follow records a replica's reports until it exits, and then removes its address.
func (f *Fleet) follow(r *Replica, cmd *exec.Cmd, output io.Reader) {
	defer close(r.exited)
	r.read(json.NewDecoder(output))
	_ = cmd.Wait() // ProcessState has the outcome
	r.exit = cmd.ProcessState
	r.exitedAt = history.HostClock()
	f.names.list(r.host.Address, false)
	time.Sleep(20 * time.Millisecond) // the kernel closes the connections before the address goes
	f.up.Delete(r.host)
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

// hasCrashed reports whether the replica exited before it was told to, and without a full disk.
func (r *Replica) hasCrashed() bool {
	return r.hasExited() && !r.full && (r.stoppedAt == 0 || r.exitedAt < r.stoppedAt)
}

// wasKilled reports whether SIGKILL ended the replica, and so did not come too late.
func (r *Replica) wasKilled() bool {
	if !r.hasExited() || r.exit == nil {
		return false
	}
	status, _ := r.exit.Sys().(syscall.WaitStatus)
	return status.Signal() == syscall.SIGKILL
}

func (r *Replica) signal(s os.Signal) {
	if r.process != nil {
		_ = r.process.Signal(s) // fails if it has exited
	}
}

func (r *Replica) stop(s os.Signal) {
	r.stoppedAt = cmp.Or(r.stoppedAt, history.HostClock())
	r.signal(s)
}

// Terminate sends SIGTERM to the replicas, and does not wait for them.
func (f *Fleet) Terminate(replicas ...*Replica) {
	for _, r := range replicas {
		r.stop(syscall.SIGTERM)
	}
}

// Evict sends SIGTERM to the replicas, and SIGKILL after a grace period. It does not wait.
func (f *Fleet) Evict(grace time.Duration, replicas ...*Replica) {
	f.Terminate(replicas...)
	for _, r := range replicas {
		time.AfterFunc(grace, func() { r.signal(os.Kill) })
	}
}

// Kill sends SIGKILL to a replica, and waits until its address is unused. If silent, the address
// goes first, as in a power failure, so that the other replicas see no connection close.
func (f *Fleet) Kill(r *Replica, silent bool) {
	if silent {
		f.up.Delete(r.host)
	}
	r.stop(os.Kill)
	<-r.exited
}
