//go:build external

package etcdclients

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// testPatroni runs two PostgreSQL servers under Patroni, with its leader key in the cluster. The
// primary stays the same across the cluster's elections. When it is killed, the other server takes
// over. The two never accept writes at the same time.
func testPatroni(t *testing.T, s target) {
	p := unpackPatroni(t)
	ports := []int{porttest.Port(t), porttest.Port(t)}
	for i, port := range ports {
		p.start(t, i, port, s.Nodes.Addresses())
	}
	w := &writes{Process: servers.Launch(t, "/usr/bin/python3", "-B", "python/postgresql_writes.py",
		strconv.Itoa(ports[0]), strconv.Itoa(ports[1]))}
	w.Await(t, "a primary", func() bool { return len(w.all()) > 0 })
	first := w.last()
	primary, replica := p.servers[first], p.servers[ports[0]+ports[1]-first]
	replica.Await(t, "a replica", replica.replicates)
	begun := len(w.all())

	for range 3 {
		_, leader := s.Roles(t)
		s.Crash(t, leader)
		w.goOn(t)
	}
	_, leader := s.Roles(t)
	require.NoError(t, leader.Pause())
	s.Roles(t)
	w.goOn(t)
	leader.Signal(syscall.SIGCONT)
	w.goOn(t)
	t.Logf("4 leaders of %s were killed or paused: %s", s.name, w.since(begun))
	primary.renew(t, s)
	w.goOn(t)
	if w.switches() > 0 {
		t.Error("there was another primary")
	}

	begun = len(w.all()) - 1
	primary.kill()
	w.Await(t, "another primary", func() bool { return w.last() != first })
	p.start(t, primary.number, first, s.Nodes.Addresses())
	p.servers[first].Await(t, "the killed primary is a replica", p.servers[first].replicates)
	w.goOn(t)
	t.Logf("the primary was killed: %s", w.since(begun))
	if w.switches() != 1 {
		t.Errorf("%d changes of the server that accepts writes, not 1", w.switches())
	}
}

// patroniServers are the unpacked Patroni and PostgreSQL packages, and their running servers.
type patroniServers struct {
	home    string
	user    []string // command prefix for an ordinary user, because PostgreSQL refuses root
	servers map[int]*postgres
}

// unpackPatroni unpacks the packages that .ci/deps clients downloaded. Installing them would
// start servers.
func unpackPatroni(t *testing.T) *patroniServers {
	t.Helper()
	home, err := os.MkdirTemp("", "patroni") // other users cannot access t.TempDir
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(home) })
	packages, _ := filepath.Glob(cached(t, "patroni", "*.deb"))
	if len(packages) == 0 {
		t.Fatal("there are no packages of Patroni and PostgreSQL: .ci/deps clients gets them")
	}
	for _, one := range packages {
		if out, err := exec.Command("dpkg-deb", "--extract", one, home).CombinedOutput(); err != nil {
			t.Fatalf("%s: got %v\n%s\nwant no error", one, err, out)
		}
	}
	p := &patroniServers{home: home, servers: map[int]*postgres{}}
	data := filepath.Join(home, "data")
	require.NoError(t, cmp.Or(os.Chmod(home, 0o755), os.Mkdir(data, 0o700)))
	if os.Getuid() == 0 {
		const unprivileged = 65534
		p.user = []string{"setpriv", "--reuid", strconv.Itoa(unprivileged), "--regid", strconv.Itoa(unprivileged),
			"--clear-groups"}
		require.NoError(t, os.Chown(data, unprivileged, unprivileged))
	}
	return p
}

// configuration has the etcd3 section of docs/guide/etcd.md, a short TTL and frequent polling.
const configuration = `
scope: demo
name: pg%[1]d
restapi: {listen: "127.0.0.1:%[3]d", connect_address: "127.0.0.1:%[3]d"}
etcd3: {hosts: "%[4]s"}
bootstrap:
  dcs: {ttl: 20, loop_wait: 1, retry_timeout: 9, postgresql: {use_pg_rewind: true}}
  initdb: [{encoding: UTF8}, {locale: C.UTF-8}, data-checksums]
postgresql:
  listen: 127.0.0.1:%[2]d
  connect_address: 127.0.0.1:%[2]d
  data_dir: %[5]s/data/%[1]d
  bin_dir: %[6]s
  pgpass: %[5]s/data/pgpass%[1]d
  basebackup: [checkpoint: fast]
  pg_hba: [host all all 127.0.0.1/32 trust, host replication all 127.0.0.1/32 trust]
  authentication: {superuser: {username: postgres, password: a}, replication: {username: replicator, password: b}}
  parameters: {unix_socket_directories: %[5]s/data}
`

// start starts a server for the duration of the test.
func (p *patroniServers) start(t *testing.T, number, port int, cluster []string) {
	t.Helper()
	programs, err := filepath.Glob(filepath.Join(p.home, "usr/lib/postgresql/*/bin"))
	if err != nil || len(programs) != 1 {
		t.Fatalf("got %v, %v; want one program", programs, err)
	}
	file := filepath.Join(p.home, fmt.Sprintf("%d.yml", number))
	apiPort := porttest.Port(t)
	text := fmt.Sprintf(configuration, number, port, apiPort, strings.Join(cluster, ","), p.home, programs[0])
	require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
	sources := cmp.Or(*patroni, filepath.Join(p.home, "usr/lib/python3/dist-packages"))
	command := append(p.user[:len(p.user):len(p.user)], "env", "--chdir", filepath.Join(p.home, "data"),
		"PYTHONPATH="+sources, "/usr/bin/python3", "-B", "-m", "patroni", file)
	s := &postgres{
		Process: servers.Launch(t, command...), number: number, port: port, apiPort: apiPort,
		data: filepath.Join(p.home, "data", strconv.Itoa(number)),
	}
	t.Cleanup(func() {
		s.kill()
		if t.Failed() {
			t.Logf("Patroni at port %d:\n%s", port, s.Output())
		}
	})
	p.servers[port] = s
}

// A postgres is a PostgreSQL server and its Patroni process.
type postgres struct {
	*servers.Process
	number, port, apiPort int
	data                  string
}

// kill kills Patroni and PostgreSQL, as a host failure would.
func (s *postgres) kill() {
	s.Kill()
	file := filepath.Join(s.data, "postmaster.pid")
	text, _ := os.ReadFile(file)
	_ = os.Remove(file) // so that a reused pid is not killed later
	first, _, _ := strings.Cut(string(text), "\n")
	if id, err := strconv.Atoi(first); err == nil {
		if process, err := os.FindProcess(id); err == nil {
			_ = process.Kill()
		}
	}
}

// renew changes the TTL, which makes Patroni move its leader key to a new lease with a special
// transaction.
func (s *postgres) renew(t *testing.T, with target) {
	t.Helper()
	client := connect(t, with.Nodes.Addresses()...)
	defer client.Close()
	lease := func() int64 {
		r, err := client.Get(t.Context(), "/service/demo/leader")
		if err != nil || len(r.Kvs) != 1 {
			t.Fatalf("the leader key: %v, %v", r, err)
		}
		return r.Kvs[0].Lease
	}
	old := lease()
	request, _ := http.NewRequest(http.MethodPatch, fmt.Sprintf("http://127.0.0.1:%d/config", s.apiPort),
		strings.NewReader(`{"ttl":25}`))
	r, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	_ = r.Body.Close()
	s.Await(t, "the leader key has the new lease", func() bool { return lease() != old })
}

// replicates reports whether the server follows the primary.
func (s *postgres) replicates() bool {
	r, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/replica?lag=1MB", s.apiPort))
	if err != nil {
		return false
	}
	_ = r.Body.Close()
	return r.StatusCode == http.StatusOK
}

// writes are the accepted writes of a program that keeps trying both servers.
type writes struct{ *servers.Process }

// A write records which server accepted it, and when.
type write struct {
	port int
	at   float64 // seconds
}

func (w *writes) all() (all []write) {
	for line := range strings.Lines(w.Output()) {
		var one write
		if _, err := fmt.Sscanf(line, "%d %f\n", &one.port, &one.at); err == nil {
			all = append(all, one)
		}
	}
	return all
}

func (w *writes) last() int {
	all := w.all()
	return all[len(all)-1].port
}

// goOn waits for more writes, so that Patroni has polled the cluster again.
func (w *writes) goOn(t *testing.T) {
	t.Helper()
	begun := w.all()
	w.Await(t, "more writes", func() bool {
		now := w.all()
		return now[len(now)-1].at > begun[len(begun)-1].at+3
	})
}

// switches counts how often consecutive writes went to different servers. Two concurrent primaries
// cause many.
func (w *writes) switches() (n int) {
	all := w.all()
	for i := 1; i < len(all); i++ {
		if all[i].port != all[i-1].port {
			n++
		}
	}
	return n
}

// since describes what happened after the given number of writes.
func (w *writes) since(begun int) string {
	all, longest := w.all()[begun:], 0.0
	for i := 1; i < len(all); i++ {
		longest = max(longest, all[i].at-all[i-1].at)
	}
	return fmt.Sprintf("%d writes, none for %v at most, %d switch-overs in all",
		len(all), time.Duration(longest*float64(time.Second)).Round(time.Millisecond), w.switches())
}
