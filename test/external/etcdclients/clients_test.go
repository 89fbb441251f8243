//go:build external

package etcdclients

import (
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// A client is a lock library and a program that uses it.
type client struct {
	name    string // human-readable, with its version
	command func(addresses, scenario string, rest ...string) []string
	one     bool   // it accepts only one address
	elects  bool   // it supports elections
	keys    string // its prefix for lock names
}

// id returns the client's name in a form suitable for lock names.
func (c client) id() string { return strings.NewReplacer(" ", "-", "(", "", ")", "").Replace(c.name) }

// A target is a cluster under test.
type target struct {
	*servers.Cluster
	name  string
	lockd string // the binary, if the cluster is lockd
}

// addresses returns the client's endpoints: all nodes, or a load balancer in front of them.
func (s target) addresses(t *testing.T, c client, first int) string {
	t.Helper()
	if c.one {
		return servers.RouteTo(t, s.Cluster, first).Address
	}
	return s.Nodes.Endpoints()
}

func clients(t *testing.T) []client {
	t.Helper()
	known := func(version string, err error) string {
		t.Helper()
		if err != nil {
			t.Fatalf("%v: .ci/deps clients installs what is needed", err)
		}
		return " " + version
	}
	modules := known(installed.Cached("etcd-node", "node_modules"))[1:]
	program := func(command ...string) func(string, string, ...string) []string {
		return func(addresses, scenario string, rest ...string) []string {
			return append(append(append([]string{}, command...), addresses, scenario), rest...)
		}
	}
	python := func(file string) func(string, string, ...string) []string {
		return program("/usr/bin/python3", "-B", "python/"+file)
	}
	golang := filepath.Join(t.TempDir(), "concurrency")
	servers.Build(t, golang, "../upstream", "./concurrency")
	return []client{
		{name: "etcdctl" + known(installed.DebianVersion("etcd-client")), command: etcdctl("etcdctl"), elects: true},
		{
			name:    "etcdctl" + known(installed.GoVersion(cached(t, "etcd", "etcdctl"))("go.etcd.io/etcd/etcdctl/v3")),
			command: etcdctl(cached(t, "etcd", "etcdctl")), elects: true,
		},
		{
			name: "Go concurrency" + known(installed.GoVersion(golang)("go.etcd.io/etcd/client/v3")), command: program(golang),
			elects: true,
		},
		{
			name:    "etcd3 (npm)" + known(installed.NPMVersion(modules)("etcd3")),
			command: program("env", "NODE_PATH="+modules, "node", "node/etcd3.js"), elects: true,
		},
		{
			name: "python-etcd3" + known(installed.DebianVersion("python3-etcd3")), command: python("python_etcd3.py"),
			one: true, keys: "/locks/",
		},
		{
			name: "etcd3gw" + known(installed.DebianVersion("python3-etcd3gw")), command: python("etcd3_gateway.py"), one: true,
			keys: "/locks/",
		},
		{
			name: "tooz" + known(installed.DebianVersion("python3-tooz")), command: python("tooz_etcd3gw.py"), one: true,
			keys: "/tooz/locks",
		},
	}
}

// etcdctl needs no wrapper program: it runs commands while it holds a lock.
func etcdctl(binary string) func(string, string, ...string) []string {
	return func(addresses, scenario string, rest ...string) []string {
		to := []string{binary, "--endpoints", addresses}
		name := rest[0]
		switch scenario {
		case "count":
			return append(append([]string{"sh", "shell/count.sh", rest[1], rest[2]}, to...), "lock", "--ttl",
				strconv.Itoa(countTTL), name, "--")
		case "hold":
			return append(to, "lock", "--ttl", rest[1], name)
		case "elect":
			return append(to, "elect", name, rest[1])
		default:
			return append(to, "elect", "-l", name)
		}
	}
}

// TestClients runs each client against each server. With -update it records the results for the
// table in testdata/clients.md.
func TestClients(t *testing.T) {
	all := clients(t)
	t.Run("etcd 3.4", func(t *testing.T) {
		try(t, all, target{Cluster: startEtcd(t, cached(t, "debian-etcd", "usr", "bin", "etcd")), name: "etcd 3.4"})
	})
	t.Run("etcd 3.7", func(t *testing.T) {
		try(t, all, target{Cluster: startEtcd(t, cached(t, "etcd", "etcd")), name: "etcd 3.7"})
	})
	if !*etcdOnly {
		t.Run("lockd", func(t *testing.T) {
			c := servers.StartLockd(t, 3)
			try(t, all, target{Cluster: c.Cluster, name: "lockd", lockd: c.Binary})
		})
	}
}

func try(t *testing.T, all []client, s target) {
	for _, c := range all {
		t.Run(c.name, func(t *testing.T) {
			r := row{client: c.name, server: s.name}
			t.Run("count", func(t *testing.T) { r.counted = testCount(t, c, s) })
			t.Run("death", func(t *testing.T) { r.freed = testDeath(t, c, s) })
			if c.elects {
				t.Run("election", func(t *testing.T) { r.elected = testElection(t, c, s) })
			}
			if *update && !t.Failed() && !testing.Short() {
				record(t, r)
			}
		})
	}
	t.Run("Patroni", func(t *testing.T) { testPatroni(t, s) })
}
