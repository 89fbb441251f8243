package blackbox

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/test/kit/netns"
	"github.com/lockd-io/lockd/test/kit/volume"
)

const (
	diskSize       = 512 << 20 // PostgreSQL and etcd allocate their logs in large steps
	restartDelay   = time.Second
	probeInterval  = 500 * time.Millisecond // each probe starts processes
	commandTimeout = 20 * time.Second
	logTailSize    = 2000
)

// A server is a host with a disk. A service without servers has one that runs nothing: it stands
// for the machine that the clients share.
type server struct {
	number int
	host   *netns.Host    // nil if it runs nothing
	disk   *volume.Volume // nil if the trial runs without root
	log    *os.File
	env    []string
	clock  *clock // nil unless the fault needs it
	kill   func() // nil unless it is running
	backup string // a snapshot of the disk

	started time.Duration // when its command started, or 0 if it is not running; guarded by run.mu
}

func (s *server) dataDir() string { return filepath.Join(s.disk.Dir, "data") }

// createHosts creates the servers and clients, without starting them.
func (r *run) createHosts() (err error) {
	count := r.Service.Servers
	if count > 0 {
		if r.network, err = netns.NewNetwork(count + Clients); err != nil {
			return err
		}
	}
	for i := range max(count, 1) {
		s := &server{number: i + 1}
		r.servers = append(r.servers, s)
		if err := r.prepareServer(s); err != nil {
			return err
		}
	}
	for i := range Clients {
		c := &client{trial: r, number: i + 1, rng: rand.New(rand.NewPCG(r.Seed, uint64(i+1)))}
		if count > 0 {
			c.host = r.network.Hosts[count+i]
		} else {
			c.env = slices.Concat(r.servers[0].env, r.servers[0].clock.environment())
		}
		r.clients = append(r.clients, c)
	}
	return nil
}

func (r *run) prepareServer(s *server) (err error) {
	dir, err := filepath.Abs(filepath.Join(r.scratch, fmt.Sprint("server", s.number)))
	if err != nil {
		return err
	}
	data := filepath.Join(dir, "data")
	if r.needsHosts() {
		if s.disk, err = volume.New(dir, diskSize); err != nil {
			return err
		}
		data = s.dataDir()
	}
	if r.Fault.layer == onClocks {
		if s.clock, err = newClock(s.disk.Dir); err != nil {
			return err
		}
	}
	s.env = []string{"DATA=" + data}
	if r.network != nil {
		s.host = r.network.Hosts[s.number-1]
		s.env = append(s.env, fmt.Sprint("NUMBER=", s.number), "ADDRESS="+s.host.Address.String(),
			"ADDRESSES="+strings.Join(r.addresses(), " "), "BACKUP="+filepath.Join(filepath.Dir(dir), "backup"))
		log := filepath.Join(r.Dir, filepath.Base(dir)+".log")
		if s.log, err = os.OpenFile(log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644); err != nil {
			return err
		}
	}
	return os.MkdirAll(data, 0o755)
}

// removeHosts ends all processes, and leaves only files.
func (r *run) removeHosts() (err error) {
	kill(r.servers...)
	if r.network != nil {
		err = r.network.Close()
	}
	for _, s := range r.servers {
		if s.log != nil {
			s.log.Close()
		}
		if s.clock != nil {
			err = errors.Join(err, s.clock.remove())
		}
		if s.disk != nil {
			err = errors.Join(err, s.disk.Unmount())
		}
	}
	return err
}

// addresses returns the servers' IP addresses.
func (r *run) addresses() (all []string) {
	for i := range r.Service.Servers {
		all = append(all, r.network.Hosts[i].Address.String())
	}
	return all
}

// start starts servers that are not running. Like systemd, it restarts a server that exits.
func (r *run) start(servers ...*server) {
	for _, s := range servers {
		if s.host == nil {
			continue
		}
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan struct{})
		s.kill = func() { cancel(); <-done }
		go func() {
			defer close(done)
			for again := true; again; again = wait.For(ctx, nil, restartDelay) {
				r.update(func() { s.started = r.now() })
				err := r.command(ctx, s, r.Service.Start, s.clock.environment()...)
				r.update(func() { s.started = 0 })
				fmt.Fprintf(s.log, "%6.2f s  the server has ended: %v\n", r.now().Seconds(), err)
				s.host.Kill()
			}
		}()
	}
}

// kill kills servers so that none of them can react to the death of another.
func kill(servers ...*server) {
	running := slices.DeleteFunc(slices.Clone(servers), func(s *server) bool { return s.kill == nil })
	for _, s := range running {
		s.host.Pause()
	}
	for _, s := range running {
		s.kill()
		s.kill = nil
	}
}

// command runs a shell command on a server, with its output in the server's log.
func (r *run) command(ctx context.Context, s *server, line string, env ...string) error {
	cmd := exec.CommandContext(ctx, "sh", "-c", line)
	cmd.Env = slices.Concat(os.Environ(), r.Program.Env, s.env, env)
	cmd.Stdout = s.log
	cmd.Stderr = s.log
	if err := s.host.Enter(cmd.Start); err != nil {
		return err
	}
	return cmd.Wait()
}

// try is command with a time limit.
func (r *run) try(ctx context.Context, s *server, line string) error {
	ctx, done := context.WithTimeout(ctx, commandTimeout)
	defer done()
	return r.command(ctx, s, line)
}

// awaitReady returns nil once all servers are ready, or else the first that is not.
func (r *run) awaitReady(ctx context.Context, timeout time.Duration) *server {
	if r.Service.Ready == "" {
		return nil
	}
	ctx, done := context.WithTimeout(ctx, timeout)
	defer done()
	for _, s := range r.servers {
		for s.host != nil && r.try(ctx, s, r.Service.Ready) != nil {
			if !wait.For(ctx, nil, probeInterval) {
				return s
			}
		}
	}
	return nil
}

// liveServers returns the servers that a fault can act on. A server that keeps exiting is not among
// them, nor is one that has not recovered from an earlier injection.
func (r *run) liveServers(ctx context.Context) (live []*server, err error) {
	isDead := func(s *server) bool {
		return s.host != nil && (s.started == 0 || r.now()-s.started < restartDelay || s.number == r.record.unready)
	}
	r.await(ctx, 2*restartDelay, func() bool {
		live = slices.DeleteFunc(slices.Clone(r.servers), isDead)
		return len(live) == len(r.servers)
	})
	if len(live) == 0 {
		return nil, fmt.Errorf("%w: no server was up", errUntested)
	}
	return live, nil
}

// target returns the server that an injection hits, and its name. That is the leader, except in the
// unpinned injection, where it is any live server, and in a service without leaders.
func (r *run) target(ctx context.Context, in injection) (_ *server, name string, err error) {
	s := in.live[r.rng.IntN(len(in.live))]
	switch {
	case len(r.servers) == 1:
		return s, r.nameOfAll(), nil
	case r.Service.Leader == "" || !in.pinned || r.record.unready > 0:
		return s, fmt.Sprint("server ", s.number), nil
	}
	for end := time.Now().Add(StallTimeout); time.Now().Before(end); {
		for _, s := range r.servers {
			if r.try(ctx, s, r.Service.Leader) == nil {
				return s, "the leader", nil
			}
		}
		if !wait.For(ctx, nil, probeInterval) {
			break
		}
	}
	return nil, "", r.explain(ctx, `the command "leader" succeeds on no server`, s)
}

func (r *run) nameOfAll() string {
	switch r.Service.Servers {
	case 0:
		return "the host"
	case 1:
		return "the server"
	}
	return "every server"
}

// logTail returns the end of the server's log as an error, or nil if it has none.
func (s *server) logTail() error {
	if s.log == nil {
		return nil
	}
	text, err := os.ReadFile(s.log.Name())
	if err != nil || len(text) == 0 {
		return err
	}
	return fmt.Errorf("the log of server %d ends with:\n%s", s.number, text[max(0, len(text)-logTailSize):])
}
