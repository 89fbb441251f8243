package bench

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/test/kit/launcher"
)

// A Service describes how to run the servers of a lock service.
type Service struct {
	Servers   int
	Configure func(s *Server, all Cluster) error // sets the server's program and arguments
	Ready     func(ctx context.Context, address string) error
}

// A Server is a process on loopback that can be killed and restarted.
type Server struct {
	*launcher.Node
	Spare string // a second free address
	Dir   string
}

// A Cluster is the servers of one service.
type Cluster []*Server

// Lockd is three lockd nodes. flags, if not nil, returns extra flags for a node.
func Lockd(binary string, flags func(s *Server) []string) Service {
	return Service{3, func(s *Server, all Cluster) error {
		nodes := launcher.NewCluster(binary, s.Dir, all.Addresses(), "--log-level", "error")
		s.Node = nodes[slices.Index(all, s)]
		if flags != nil {
			s.Args = append(s.Args, flags(s)...)
		}
		return nil
	}, readyAt("/readyz")}
}

// Etcd is three etcd members with default settings.
func Etcd(binary string) Service {
	return Service{3, func(s *Server, all Cluster) error {
		var members []string
		for _, member := range all {
			members = append(members, member.ID+"=http://"+member.Spare)
		}
		clients, peers := "http://"+s.Address, "http://"+s.Spare
		s.Program = binary
		s.Args = []string{"--name", s.ID, "--data-dir", filepath.Join(s.Dir, "data"),
			"--log-level", "error", "--initial-cluster", strings.Join(members, ","),
			"--listen-client-urls", clients, "--advertise-client-urls", clients,
			"--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers}
		return nil
	}, readyAt("/health")}
}

// Redis is one Redis server that takes no snapshots.
func Redis(options ...string) Service {
	return Service{1, func(s *Server, _ Cluster) error {
		host, port, err := net.SplitHostPort(s.Address)
		s.Program = "redis-server"
		s.Args = append([]string{"--bind", host, "--port", port, "--dir", s.Dir, "--save", "",
			"--loglevel", "warning"}, options...)
		return err
	}, func(ctx context.Context, address string) error { return RedisOnce(ctx, address, "PONG", "PING") }}
}

// DurableRedis is a Redis server that, like lockd, responds only once a write is on disk.
func DurableRedis() Service { return Redis("--appendonly", "yes", "--appendfsync", "always") }

func readyAt(path string) func(context.Context, string) error {
	return func(ctx context.Context, address string) error {
		_, err := launcher.Get(ctx, "http://"+address+path)
		return err
	}
}

// Launch starts the servers without waiting for them. They are stopped when Run returns, if not
// earlier.
func (e *Env) Launch(service Service) (Cluster, error) {
	addresses, err := FreeAddresses(2 * service.Servers)
	if err != nil {
		return nil, err
	}
	c := make(Cluster, service.Servers)
	for i := range c {
		c[i] = &Server{Node: &launcher.Node{ID: fmt.Sprint("n", i+1), Address: addresses[2*i]}, Spare: addresses[2*i+1]}
	}
	e.clusters = append(e.clusters, c)
	for _, s := range c {
		if s.Dir, err = os.MkdirTemp(e.Dir, s.ID+"-"); err != nil {
			return nil, err
		}
		if err := service.Configure(s, c); err != nil {
			return nil, err
		}
		if err := s.Start(); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// Start is like Launch, but waits until every server is ready.
func (e *Env) Start(ctx context.Context, service Service) (Cluster, error) {
	c, err := e.Launch(service)
	if err != nil {
		return nil, err
	}
	if err := service.AwaitReady(ctx, c); err != nil {
		return nil, err
	}
	return c, nil
}

// AwaitReady waits until every server is ready.
func (service Service) AwaitReady(ctx context.Context, c Cluster) error {
	for _, s := range c {
		if err := Retry(ctx, func(ctx context.Context) error { return service.Ready(ctx, s.Address) }); err != nil {
			return fmt.Errorf("%s at %s is not ready: %w", s.Program, s.Address, err)
		}
	}
	return nil
}

// FreeAddresses returns n distinct addresses on loopback that were free.
func FreeAddresses(n int) (addresses []string, err error) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close()
		addresses = append(addresses, l.Addr().String())
	}
	return addresses, nil
}

func (c Cluster) nodes() (all launcher.Cluster) {
	for _, s := range c {
		all = append(all, s.Node)
	}
	return all
}

// Stop kills the servers and deletes their data. It is idempotent.
func (c Cluster) Stop() {
	for _, s := range c {
		s.Kill()
		_ = os.RemoveAll(s.Dir) // Run reports what cannot be removed
	}
}

// Addresses returns the client addresses.
func (c Cluster) Addresses() []string { return c.nodes().Addresses() }

// Endpoints returns the client addresses, separated by commas.
func (c Cluster) Endpoints() string { return c.nodes().Endpoints() }

// Processes returns the servers' latest processes.
func (c Cluster) Processes() (all Processes) {
	for _, s := range c {
		all = append(all, s.Latest().PID())
	}
	return all
}

// Leader waits for a lockd cluster without TLS to have a leader, and returns it.
func (c Cluster) Leader(ctx context.Context) (*Server, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	i, err := c.nodes().AwaitLeader(ctx)
	if err != nil {
		return nil, err
	}
	return c[i], nil
}
