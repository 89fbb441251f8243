package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// An adapter is a row of the page.
type adapter struct {
	id      string // what -only matches
	command string // runs in jepsen/adapters
}

// adapters returns the rows in order. Compiled adapters are in the directory bin.
func adapters(bin string) (all []adapter) {
	// Debian's Python libraries are not visible to other builds of Python.
	python := func(file string) string { return "/usr/bin/python3 -B " + file }
	built := func(name string) string { return "'" + filepath.Join(bin, "adapters", name) + "'" }
	add := func(id, program string, variants ...string) {
		for _, v := range variants {
			all = append(all, adapter{strings.TrimSuffix(id+"-"+v, "-default"), program + " " + v})
		}
	}
	add("lockd", built("lockd"), "default", "recommended", "fleet", "http")
	add("lockd-python", python("lockd/lock.py"), "default")
	all = append(all, adapter{"lockd-redis", built("redis") + " lockd"},
		adapter{"lockd-etcd", built("etcd") + " lockd"})
	add("etcd", built("etcd"), "default", "recommended")
	add("zookeeper", python("zookeeper/lock.py"), "default", "recommended")
	add("curator", "curator/run.sh "+built("curator"), "default", "recommended")
	add("consul", built("consul"), "default", "recommended")
	add("nats", built("nats"), "default", "recommended")
	add("kubernetes", built("kubernetes"), "default", "release")
	add("redis", built("redis"), "default", "recommended", "redlock", "redlock-recommended")
	add("postgresql", python("postgresql/lock.py"),
		"default", "recommended", "pgbouncer", "pgbouncer-recommended", "patroni")
	add("mariadb", python("mariadb/lock.py"), "default", "recommended", "galera", "galera-one-node")
	add("lockapi", built("lockd"), "redis", "redlock", "etcd", "local")
	return append(all, adapter{"sqlite", python("examples/sqlite.py")}, adapter{"flock", "bash examples/flock.sh"})
}

// program returns the options that run the adapter, and let its servers be found.
func (a adapter) program(bin string) clientdriver.Options {
	return clientdriver.Options{
		Command: []string{"sh", "-c", "exec " + a.command}, Env: []string{path(bin), "PYTHONPATH=."},
	}
}

// path puts the patched builds first. `.ci/deps others` installs conda-forge's next to bin.
func path(bin string) string {
	return "PATH=" + bin + ":" + os.Getenv("PATH") + ":/usr/sbin:" + filepath.Join(bin, "../kubernetes/bin") +
		":" + filepath.Join(bin, "../consul/bin")
}

// serverVersions returns the versions of the installed servers. A server that is not installed keeps
// its recorded version, as it keeps its results.
func serverVersions(ctx context.Context, bin string, recorded []string) (versions []string) {
	number := regexp.MustCompile(`\d+\.\d+(\.\d+)?`)
	for _, server := range [][2]string{
		{"etcd", "etcd --version"},
		{"ZooKeeper", "dpkg-query -W -f '${Version}' zookeeper"},
		{"Consul", "consul version"},
		{"nats-server", "nats-server --version"},
		{"kube-apiserver", "kube-apiserver --version"},
		{"Redis", "redis-server --version"},
		{"PostgreSQL", "DATA=/ postgresql/server.sh run postgres --version"},
		{"PgBouncer", "pgbouncer --version"},
		{"Patroni", "patroni --version"},
		{"MariaDB", "mariadbd --version"},
		{"Galera", "dpkg-query -W -f '${Version}' galera-4"},
	} {
		cmd := exec.CommandContext(ctx, "sh", "-c", server[1])
		cmd.Env = append(os.Environ(), path(bin))
		out, _ := cmd.Output() // a run of other services does not need this one
		prefix := server[0] + " "
		old := slices.IndexFunc(recorded, func(v string) bool { return strings.HasPrefix(v, prefix) })
		if found := number.Find(out); found != nil {
			versions = append(versions, prefix+string(found))
		} else if old >= 0 {
			versions = append(versions, recorded[old])
		}
	}
	return versions
}
