//go:build external

package stores

import (
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/test/kit/etcdclient"
	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// shortLife lets even a simple token, which each use extends, expire between two renewals.
const shortLife = 3 * time.Second

// A tokenKind is how etcd issues auth tokens.
type tokenKind int

const (
	_             tokenKind = iota
	defaultTokens           // they do not expire while a client renews
	shortSimpleTokens
	shortJWTs
)

type etcdStore struct {
	t         *testing.T
	authority *authority
	cluster   *servers.Cluster
	past      counts // of processes that have ended
}

func etcdSetup(members int, tokens tokenKind) setup {
	return func(t *testing.T, a *authority) store {
		program, f := installed.Etcd("etcd"), a.files("server")
		logVersion(t, program)
		flags := []string{
			"--cert-file", f.Cert, "--key-file", f.Key, "--trusted-ca-file", f.CA, "--client-cert-auth",
			"--bcrypt-cost", "4",
		}
		switch tokens {
		case defaultTokens:
		case shortSimpleTokens:
			flags = append(flags, "--auth-token-ttl", fmt.Sprint(shortLife.Seconds()))
		case shortJWTs:
			flags = append(flags, "--auth-token",
				fmt.Sprintf("jwt,sign-method=HS256,priv-key=%s,ttl=%v", servers.KeyFile(t), shortLife))
		}
		s := &etcdStore{t: t, authority: a, cluster: servers.StartEtcd(t, program, members, flags...), past: counts{}}
		s.enableAuth()
		return s
	}
}

func (s *etcdStore) enableAuth() {
	config := etcdclient.Config(s.cluster.Nodes.Addresses())
	config.TLS = s.authority.config()
	c, err := clientv3.New(config)
	require.NoError(s.t, err)
	defer c.Close()
	must := func(_ any, err error) {
		s.t.Helper()
		require.NoError(s.t, err)
	}
	ctx := storetest.Context(s.t)
	must(c.UserAdd(ctx, "root", password))
	must(c.UserGrantRole(ctx, "root", "root"))
	must(c.RoleAdd(ctx, "locks"))
	must(c.RoleGrantPermission(ctx, "locks", "locks/", clientv3.GetPrefixRangeEnd("locks/"),
		clientv3.PermissionType(clientv3.PermReadWrite)))
	must(c.UserAdd(ctx, "locker", password))
	must(c.UserGrantRole(ctx, "locker", "locks"))
	must(c.AuthEnable(ctx))
}

func (s *etcdStore) url() string {
	return "etcds://locker:" + password + "@" + s.cluster.Nodes.Endpoints() + "?prefix=locks/&" + s.authority.query()
}

func (s *etcdStore) count() counts {
	total := counts{entries: metrics(s.t, s.cluster.Nodes[0])("etcd_debugging_mvcc_current_revision")}
	for _, n := range s.cluster.Nodes {
		total.add(s.countOne(n))
	}
	return total.add(s.past)
}

// countOne counts messages instead of calls, because one stream can carry any number of requests.
func (s *etcdStore) countOne(n *launcher.Node) counts {
	sum := metrics(s.t, n)
	return counts{
		requests: sum("grpc_server_msg_received_total"),
		logins:   sum(`grpc_server_msg_received_total.*"Authenticate"`),
	}
}

// expire also waits for etcd's sweep of simple tokens, which runs every second.
func (*etcdStore) expire() { time.Sleep(shortLife + 1500*time.Millisecond) }

func (s *etcdStore) restart(signal os.Signal) {
	for _, n := range s.cluster.Nodes {
		s.past.add(s.countOne(n))
		restartNode(s.t, s.cluster, n, signal)
	}
}

// reload restarts the members, because etcd reads its trusted CAs only once.
func (s *etcdStore) reload(change func()) {
	change()
	s.restart(syscall.SIGTERM)
}
