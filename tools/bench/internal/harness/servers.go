package harness

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// A Service describes how to run the servers of a lock service.
type Service struct {
	Servers   int
	Configure func(s *Server, all Cluster) error // sets s.Command
	Ready     func(ctx context.Context, address string) error
}

// A Server is a process on loopback that can be killed and restarted.
type Server struct {
	ID        string
	Address   string // for clients
	Spare     string // a second free address
	Dir       string
	Command   []string
	*exec.Cmd // the latest process
}

// A Cluster is the servers of one service.
type Cluster []*Server

// Lockd is three lockd nodes. flags, if not nil, returns extra flags for a node.
func Lockd(binary string, flags func(s *Server) []string) Service {
	return Service{3, func(s *Server, all Cluster) error {
		s.Command = []string{binary, "serve", "--node-id", s.ID, "--data-dir", filepath.Join(s.Dir, "data"),
			"--listen", s.Address, "--join", all.Endpoints(), "--bootstrap-expect", fmt.Sprint(len(all)),
			"--no-gossip", "--log-level", "error"}
		if flags != nil {
			s.Command = append(s.Command, flags(s)...)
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
		s.Command = []string{binary, "--name", s.ID, "--data-dir", filepath.Join(s.Dir, "data"),
			"--log-level", "error", "--initial-cluster", strings.Join(members, ","),
			"--listen-client-urls", clients, "--advertise-client-urls", clients,
			"--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers}
		return nil
	}, readyAt("/health")}
}

// Redis is n independent Redis servers that take no snapshots.
func Redis(n int, options ...string) Service {
	return Service{n, func(s *Server, _ Cluster) error {
		host, port, err := net.SplitHostPort(s.Address)
		s.Command = append([]string{"redis-server", "--bind", host, "--port", port, "--dir", s.Dir, "--save", "",
			"--loglevel", "warning"}, options...)
		return err
	}, func(ctx context.Context, address string) error { return RedisOnce(ctx, address, "PONG", "PING") }}
}

func readyAt(path string) func(context.Context, string) error {
	return func(ctx context.Context, address string) error {
		_, err := Get(ctx, "http://"+address+path)
		return err
	}
}

// Launch starts the servers without waiting for them. They are stopped when Run returns, if not
// earlier.
func (e *Env) Launch(service Service) (Cluster, error) {
	addresses, err := freeAddresses(2 * service.Servers)
	if err != nil {
		return nil, err
	}
	c := make(Cluster, service.Servers)
	for i := range c {
		c[i] = &Server{ID: fmt.Sprint("n", i+1), Address: addresses[2*i], Spare: addresses[2*i+1]}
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
	for _, s := range c {
		if err := Retry(ctx, func(ctx context.Context) error { return service.Ready(ctx, s.Address) }); err != nil {
			return nil, fmt.Errorf("%s at %s is not ready: %w", s.Command[0], s.Address, err)
		}
	}
	return c, err
}

// freeAddresses keeps all listeners open until it returns, so the addresses are distinct.
func freeAddresses(n int) (addresses []string, err error) {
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

// Start starts the process, or restarts it after Kill.
func (s *Server) Start() error {
	log, err := os.OpenFile(filepath.Join(s.Dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	s.Cmd = exec.Command(s.Command[0], s.Command[1:]...)
	s.Stdout, s.Stderr = log, log
	return s.Cmd.Start()
}

// Kill sends SIGKILL and waits for the process to exit. Its data remains.
func (s *Server) Kill() {
	if s.Cmd != nil && s.Process != nil {
		_ = s.Process.Kill()
		_ = s.Wait()
	}
}

// Stop kills the servers and deletes their data. It is idempotent.
func (c Cluster) Stop() {
	for _, s := range c {
		s.Kill()
		_ = os.RemoveAll(s.Dir) // Run reports what cannot be removed
	}
}

// Addresses returns the client addresses.
func (c Cluster) Addresses() (addresses []string) {
	for _, s := range c {
		addresses = append(addresses, s.Address)
	}
	return addresses
}

// Endpoints returns the client addresses, separated by commas.
func (c Cluster) Endpoints() string { return strings.Join(c.Addresses(), ",") }

// Processes returns the servers' latest processes.
func (c Cluster) Processes() (all Processes) {
	for _, s := range c {
		all = append(all, s.Process.Pid)
	}
	return all
}

// Logs returns the tail of each server's output.
func (c Cluster) Logs() (text string) {
	for _, s := range c {
		if log, _ := os.ReadFile(filepath.Join(s.Dir, "log")); len(log) > 0 {
			text += fmt.Sprintf("\n%s at %s:\n%s", s.Command[0], s.Address, log[max(0, len(log)-3000):])
		}
	}
	return text
}

// Leader waits for a lockd cluster without TLS to have a leader, and returns it.
func (c Cluster) Leader(ctx context.Context) (leader *Server, err error) {
	err = Retry(ctx, func(ctx context.Context) error {
		text, err := Get(ctx, "http://"+c[0].Address+"/v1/status")
		if err != nil {
			return err
		}
		var status struct{ Leader string }
		_ = json.Unmarshal(text, &status) // reported below
		i := slices.IndexFunc(c, func(s *Server) bool { return s.ID == status.Leader })
		if i < 0 {
			return fmt.Errorf("no leader: %s", text)
		}
		leader = c[i]
		return nil
	})
	return leader, err
}

// Get returns the body at url. Any status other than 200 is an error.
func Get(ctx context.Context, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", url, response.Status)
	}
	return io.ReadAll(response.Body)
}
