package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/lockd-io/lockd/internal/harness/clientdriver"
)

// An adapter is a row of the page.
type adapter struct {
	id      string // what -only matches
	command string // runs in jepsen/adapters
}

// adapters returns the rows in order. Go adapters are in the directory bin.
func adapters(bin string) (all []adapter) {
	// Debian's Python libraries are not visible to other builds of Python.
	python := func(file string) string { return "/usr/bin/python3 -B " + file }
	goProgram := func(name string) string { return "'" + filepath.Join(bin, "adapters", name) + "'" }
	add := func(id, program string, variants ...string) {
		for _, v := range variants {
			all = append(all, adapter{strings.TrimSuffix(id+"-"+v, "-default"), program + " " + v})
		}
	}
	add("lockd", goProgram("lockd"), "default", "recommended", "http")
	add("lockd-python", python("lockd/lock.py"), "default")
	all = append(all, adapter{"lockd-redis", goProgram("redis") + " lockd"},
		adapter{"lockd-etcd", goProgram("etcd") + " lockd"})
	add("etcd", goProgram("etcd"), "default", "recommended")
	add("zookeeper", python("zookeeper/lock.py"), "default", "recommended")
	add("nats", goProgram("nats"), "default", "recommended")
	add("kubernetes", goProgram("kubernetes"), "default", "release")
	add("redis", goProgram("redis"), "default", "recommended", "redlock", "redlock-recommended")
	add("postgresql", python("postgresql/lock.py"),
		"default", "recommended", "pgbouncer", "pgbouncer-recommended", "patroni")
	add("mariadb", python("mariadb/lock.py"), "default", "recommended", "galera", "galera-one-node")
	add("lockapi", goProgram("lockd"), "redis", "redlock", "etcd", "local")
	return append(all, adapter{"sqlite", python("examples/sqlite.py")}, adapter{"flock", "bash examples/flock.sh"})
}

// program returns the options that run the adapter, and let its servers be found.
func (a adapter) program(bin string) clientdriver.Options {
	return clientdriver.Options{
		Command: []string{"sh", "-c", "exec " + a.command}, Env: []string{path(bin), "PYTHONPATH=."},
	}
}

// path puts the patched builds first. `.ci/deps others` installs kube-apiserver next to bin.
func path(bin string) string {
	return "PATH=" + bin + ":" + os.Getenv("PATH") + ":/usr/sbin:" + filepath.Join(bin, "../kubernetes/bin")
}

// serverVersions returns the versions of the installed servers.
func serverVersions(ctx context.Context, bin string) (versions []string) {
	number := regexp.MustCompile(`\d+\.\d+(\.\d+)?`)
	for _, server := range [][2]string{
		{"etcd", "etcd --version"},
		{"ZooKeeper", "dpkg-query -W -f '${Version}' zookeeper"},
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
		versions = append(versions, fmt.Sprint(server[0], " ", cmp.Or(string(number.Find(out)), "(not installed)")))
	}
	return versions
}
