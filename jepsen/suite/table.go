//go:build linux

package suite

import (
	"fmt"
	"slices"
	"strings"
)

// DefaultName is the workload that runs unless others are selected. It needs nothing of the host.
const DefaultName = "mixed"

// Workloads returns all workloads, in the order of a full run.
func Workloads() []Workload {
	source := []Need{needSource}
	rootAndSource := []Need{needRoot, needSource}
	languages := []Need{needRoot, needSource, needPython, needNode}
	return []Workload{
		{DefaultName, "mutexes, read-write locks and semaphores, through the native protocol", nil, mixed()},
		{"mutex", "only mutexes", nil, native("mutex")},
		{"rwlock", "only read-write locks", nil, native("rwlock")},
		{"semaphore", "only semaphores", nil, native("semaphore")},
		{"all", "atomic acquires of several locks", nil, native("all")},
		{"engine", "applications that use the Go client, and write to a fenced resource", nil, engine()},
		{"pauses", "engine, in processes that are paused and killed while they hold the lock", nil, pauses()},
		{"certificates", "mixed, over TLS, while certificates and the CA are rotated", []Need{needRoot}, certificates()},
		{"versions", "mixed, while nodes switch between the previous release and this tree",
			[]Need{needSource, needHistory}, versions()},
		{"resp", "Redis clients, with SET NX PX, scripts and LOCKD.FENCE", rootAndSource, resp()},
		{"etcd", "etcd's Go library, against native clients", rootAndSource, etcd()},
		{"together", "clients of all protocols, operators and an intruder", languages, together()},
		{"loss", "clients of all protocols, while all nodes start from empty or old disks", languages, loss()},
		{"background", "Go, Python and JavaScript clients that release in the background", languages, background()},
		{"dns-name", "Python and JavaScript clients with one name for all nodes", languages, dnsName()},
		{"outage", "work that is slow to stop, or revoked, while the cluster is down for 5 to 30 s",
			append(slices.Clip(languages), needRedis), outage()},
		{"slew/daemon", "clients of all protocols, while time daemons slew all clocks",
			append(slices.Clip(languages), needAMD64), slewDaemon()},
		{"slew/oscillator", "lockd's own clients, while the nodes' raw clocks are fast",
			append(slices.Clip(languages), needAMD64), slewOscillator()},
		{"detach", "mixed, with locks that are detached and resumed", nil, detach()},
		{"tickets", "Go, Python and JavaScript processes that hand locks through a queue", languages, tickets()},
		{"fleet", "replicas that embed lockd, while they are deployed, scaled and broken", rootAndSource, fleet{}},
		{"local/mixed", "mixed, in processes that share a lock directory without a server", source, local{"mixed"}},
		{"local/mutex", "only mutexes, in a lock directory", source, local{"mutex"}},
		{"local/rwlock", "only read-write locks, in a lock directory", source, local{"rwlock"}},
		{"local/semaphore", "only semaphores, in a lock directory", source, local{"semaphore"}},
		{"local/all", "atomic acquires of several locks, in a lock directory", source, local{"all"}},
	}
}

// Select returns the workloads with these names, each once. A name such as "slew" also selects
// those that continue it with a slash. The error lists the names that exist.
func Select(names ...string) (selected []Workload, err error) {
	all := Workloads()
	for _, name := range names {
		if !slices.ContainsFunc(all, func(w Workload) bool { return w.isCalled(name) }) {
			return nil, fmt.Errorf("%q: must be one of %s", name, namesOf(all))
		}
	}
	return slices.DeleteFunc(all, func(w Workload) bool { return !slices.ContainsFunc(names, w.isCalled) }), nil
}

func (w Workload) isCalled(name string) bool {
	return w.Name == name || strings.HasPrefix(w.Name, name+"/")
}

func namesOf(all []Workload) string {
	var names []string
	for _, w := range all {
		names = append(names, w.Name)
	}
	return strings.Join(names, ", ")
}
