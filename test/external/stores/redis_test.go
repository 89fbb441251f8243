//go:build external

package stores

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/redistest"
)

const redisProgram, valkeyProgram = "redis-server", "valkey-server"

// A redisStore is Redis or Valkey. Clients use the TLS ports, and the test uses the plain ones.
type redisStore struct {
	t         *testing.T
	authority *authority
	program   string
	mode      string // as in the URL
	servers   []*redistest.Server
	addresses []string // for the URL
	past      counts   // of processes that have ended
}

// redisSetup returns a single server with an append-only file, or the servers of a mode. The
// sentinel's master has no replica, because no failover of Redis is safe.
func redisSetup(program, mode string) setup {
	return func(t *testing.T, a *authority) store { return startRedis(t, a, program, mode) }
}

func startRedis(t *testing.T, a *authority, program, mode string) *redisStore {
	logVersion(t, program)
	s := &redisStore{t: t, authority: a, program: program, mode: mode, past: counts{}}
	switch mode {
	case "":
		s.add()
	case "redlock":
		for range 3 {
			s.add()
		}
	case "sentinel":
		config := filepath.Join(t.TempDir(), "sentinel.conf")
		writeFile(t, config, fmt.Appendf(nil, "sentinel monitor locks 127.0.0.1 %s 1\nsentinel auth-pass locks %s\n",
			s.add(), password))
		s.addresses = nil
		s.add(config, "--sentinel", "--tls-replication", "yes")
	case "cluster":
		s.formCluster()
	}
	return s
}

func logVersion(t *testing.T, program string) {
	t.Helper()
	out, err := exec.Command(program, "--version").Output()
	require.NoError(t, err, "see the package comment")
	version, _, _ := strings.Cut(string(out), "\n")
	t.Log(version)
}

// add starts a server, and returns its TLS port.
func (s *redisStore) add(arguments ...string) (port string) {
	address, f := porttest.Address(s.t), s.authority.files("server")
	_, port, _ = net.SplitHostPort(address)
	arguments = append(arguments, "--requirepass", password, "--appendfsync", "always",
		"--tls-port", port, "--tls-ca-cert-file", f.CA, "--tls-cert-file", f.Cert, "--tls-key-file", f.Key)
	persist := !slices.Contains(arguments, "--sentinel")
	s.servers = append(s.servers, redistest.StartProgram(s.t, s.program, persist, arguments...))
	s.addresses = append(s.addresses, address)
	return port
}

func (s *redisStore) formCluster() {
	const masters, slots = 3, 16384
	ctx := s.t.Context()
	for i := range masters {
		bus := fmt.Sprint(porttest.Port(s.t))
		port := s.add("--cluster-enabled", "yes", "--cluster-port", bus, "--tls-cluster", "yes")
		first, last := i*slots/masters, (i+1)*slots/masters-1
		require.NoError(s.t, s.servers[i].Client.ClusterAddSlotsRange(ctx, first, last).Err())
		for _, other := range s.servers[:i] {
			require.NoError(s.t, other.Client.Do(ctx, "CLUSTER", "MEET", "127.0.0.1", port, bus).Err())
		}
	}
	for _, server := range s.servers {
		s.awaitCluster(server)
	}
}

func (s *redisStore) awaitCluster(server *redistest.Server) {
	kit.WaitFor(s.t, "the cluster is up", func() bool {
		time.Sleep(250 * time.Millisecond) // each poll counts as a request
		return strings.Contains(server.Client.ClusterInfo(s.t.Context()).Val(), "cluster_state:ok")
	})
}

func (s *redisStore) url() string {
	url := "rediss://:" + password + "@" + strings.Join(s.addresses, ",") + "?" + s.authority.query()
	if s.mode != "" {
		url += "&mode=" + s.mode
	}
	if s.mode == "sentinel" {
		url += "&master_name=locks&sentinel_password=" + password
	}
	return url
}

func (s *redisStore) count() counts {
	total := counts{}
	for _, server := range s.servers {
		total.add(s.countOne(server))
	}
	return total.add(s.past)
}

// countOne counts reads from sockets, because Redis's count of commands includes those in scripts.
// Each connection logs in once.
func (s *redisStore) countOne(server *redistest.Server) counts {
	info, err := server.Client.Info(s.t.Context(), "stats").Result()
	require.NoError(s.t, err)
	s.past[requests]-- // this one
	return counts{
		requests: sum(s.t, info, `total_reads_processed:(\d+)`),
		logins:   sum(s.t, info, `total_connections_received:(\d+)`),
	}
}

// expire closes the clients' connections: Redis has no auth tokens, and a login lasts that long.
func (s *redisStore) expire() {
	for _, server := range s.servers {
		for _, kind := range []string{"normal", "pubsub"} {
			require.NoError(s.t, server.Client.ClientKillByFilter(s.t.Context(), "TYPE", kind).Err())
		}
	}
}

func (s *redisStore) restart(signal os.Signal) {
	for _, server := range s.servers {
		s.past.add(s.countOne(server))
		server.Stop(signal)
		server.Restart()
		if s.mode == "cluster" {
			s.awaitCluster(server)
		}
	}
}

func (s *redisStore) reload(change func()) {
	change()
	s.restart(syscall.SIGTERM)
}
