//go:build root && external && long

package kubernetes

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit"
)

const (
	farmSource = "../../../examples/farm"
	// ticketMaxHold is how long the farm's tickets last without a worker.
	ticketMaxHold = time.Minute
	// drainMax is how long locks can remain after the last request. It is shorter than
	// ticketMaxHold, so that a forgotten ticket cannot pass by expiring.
	drainMax = 20 * time.Second
)

// A farmStep is something that a team does to its farm.
type farmStep struct {
	name string
	do   func(*farm)
	// outage means that all coordinators stop, even in the middle of a handoff. Pods can then log
	// warnings, a build can be lost or repeated, and a ticket can stay until it expires.
	outage bool
	// granting means that no request fails.
	granting bool
	// newCluster means that the step replaces the cluster.
	newCluster bool
}

// A farm is examples/farm during one step.
type farm struct {
	*operator
	logs     *containerLogs
	url      string       // of its Service
	cluster  admin.Status // when it last settled
	requests *route       // of this step
}

// TestFarm deploys examples/farm with its manifest, and operates it while builds are requested.
// Work must not overlap, each accepted build must run once, and a step must leave no lock behind.
func TestFarm(t *testing.T) {
	o := newOperator(t)
	importFarm(t)
	f := &farm{operator: o, logs: collectLogs(t, "farm", "worker")}
	o.run(o.deployment(farmSource + "/kubernetes.yaml"))
	f.url = "http://" + o.run("kubectl get service/farm -o=jsonpath={.spec.clusterIP}")
	t.Setenv("LOCKD_FLEET_KEY", o.run(secret("farm-lockd", "key")))
	t.Setenv("LOCKD_FLEET_NAME", "farm.lockd")

	for i, step := range []farmStep{
		{name: "first-deployment", do: func(f *farm) { f.settle(3) }, newCluster: true},
		{name: "rollout", do: (*farm).rollOut, granting: true},
		{name: "scale", do: (*farm).scaleOutAndIn, granting: true},
		{name: "scale-on-old-volumes", do: func(f *farm) { f.scale(5, 3) }, granting: true},
		{name: "full-restart", do: (*farm).restart, outage: true},
		{name: "restore", do: (*farm).restore, outage: true, newCluster: true},
	} {
		t.Run(step.name, func(t *testing.T) {
			f.operator, f.requests = &operator{t, o.dir}, new(route)
			var began time.Time // the first step is responsible for every line
			if i > 0 {
				f.settle(3) // -run can have skipped the first step
				f.awaitNoLock(drainMax)
				f.requests, began = new(route), time.Now()
			}
			f.take(step, began)
		})
	}
}

// importFarm imports the coordinator's image, and the worker's with this host's Node.js.
func importFarm(t *testing.T) {
	importImages(t, map[string][]byte{"farm": build(t, farmSource)},
		map[string]image{"example.com/farm:1": {Entrypoint: []string{"/farm"}}})

	node, err := exec.LookPath("node")
	require.NoError(t, err)
	files := map[string][]byte{"node": readFile(t, node), "app/worker.mjs": readFile(t, farmSource+"/worker.mjs")}
	libraries, err := exec.Command("ldd", node).Output()
	require.NoError(t, err)
	for _, path := range regexp.MustCompile(`/\S+`).FindAllString(string(libraries), -1) {
		files[path[1:]] = readFile(t, path)
	}
	const client, installed = "../../../clients/javascript/", "app/node_modules/lockd/"
	files[installed+"package.json"] = readFile(t, client+"package.json")
	require.NoError(t, fs.WalkDir(os.DirFS(client), "src", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[installed+path] = readFile(t, client+path)
		}
		return err
	}))
	importImages(t, files,
		map[string]image{"example.com/farm-worker:1": {Entrypoint: []string{"/node", "/app/worker.mjs"}}})
}

// take performs a step under load, and checks the logs from began on.
func (f *farm) take(step farmStep, began time.Time) {
	before, loaded := f.cluster.ClusterID, time.Now()
	stop := f.load()
	defer stop()
	step.do(f)
	kit.WaitFor(f, "a cleanup", func() bool { return len(cleanupsOf(f.linesSince(loaded))) > 0 })
	stop()
	requests := f.requests.since(loaded)
	f.Logf("from %s, for %.0f s. Longest time without a build: %v",
		loaded.UTC().Format(time.TimeOnly), time.Since(loaded).Seconds(), requests)
	if step.granting && len(requests.failures) > 0 {
		f.Errorf("a request failed at %v: %v; want none to", requests.failures[0].at, requests.failures[0].err)
	}
	if after := f.cluster.ClusterID; (after != before) != step.newCluster {
		f.Errorf("got cluster %s after cluster %s; want a new one: %t", after, before, step.newCluster)
	}
	if step.outage {
		f.awaitNoLock(drainMax + ticketMaxHold)
	} else {
		f.awaitNoLock(drainMax)
	}
	f.checkLogs(step, f.linesSince(began), requests.requests-len(requests.failures))
}

// load requests builds in bursts, which need more licenses and more devices than the farm has.
func (f *farm) load() (stop func()) {
	ctx, cancel := context.WithCancel(f.Context())
	var clients sync.WaitGroup
	for id, devices := range []int{1, 1, 1, 2} {
		url := fmt.Sprintf("%s/builds/%d?devices=%d", f.url, id, devices)
		clients.Go(func() { f.requests.load(ctx, http.MethodPost, url, 1500*time.Millisecond) })
	}
	return func() {
		cancel()
		clients.Wait()
	}
}

func (f *farm) linesSince(since time.Time) []line {
	return slices.DeleteFunc(f.logs.read(f.T), func(l line) bool { return l.at.Before(since) })
}

func (f *farm) checkLogs(step farmStep, lines []line, accepted int) {
	builds := holdsOf("building", lines)
	most, _ := mostAtOnce(builds)
	f.Logf("%d builds, at most %d at once; %d freezes, %d cleanups and %d new leaders", len(builds), most,
		len(holdsOf("freezing", lines)), len(cleanupsOf(lines)), len(holdsOf("polling", lines)))
	if len(builds) != accepted && !step.outage || most < licenses {
		f.Errorf("got %d builds, at most %d at once; want the %d accepted ones, with all licenses in use",
			len(builds), most, accepted)
	}
	all := f.logs.read(f.T) // work can overlap with an earlier step's
	require.NotEmpty(f, holdsOf("polling", all), "no log shows a leader")
	if found := farmViolations(all); len(found) > 0 {
		f.Errorf("got %d violations; want none:\n%s", len(found), strings.Join(found[:min(len(found), 20)], "\n"))
	}
	for _, l := range lines {
		switch {
		case l.isAlert() && !step.outage:
			f.Errorf("got %v; want no warning and no error", l)
		case l.isAlert():
			f.Log(l)
		}
	}
}

// awaitNoLock waits until the leadership is the only lock, and has one holder.
func (f *farm) awaitNoLock(limit time.Duration) {
	f.Helper()
	for began := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		listing := f.run("lockd ls --json --endpoints " + endpointsOf(pods(f.T)))
		var only struct {
			Name    string
			Holders []any
		}
		if json.Unmarshal([]byte(listing), &only) == nil && only.Name == "poller" && len(only.Holders) == 1 {
			f.Logf("only the leadership is held after %.1f s", time.Since(began).Seconds())
			return
		}
		if time.Since(began) > limit {
			f.Errorf("got the locks\n%s\nwant only the leadership", listing)
			return
		}
	}
}

func coordinators(pods []pod) []pod {
	return slices.DeleteFunc(slices.Clone(pods), func(p pod) bool {
		return strings.Contains(p.Metadata.Name, "worker")
	})
}

func endpointsOf(pods []pod) string {
	var endpoints []string
	for _, p := range coordinators(pods) {
		endpoints = append(endpoints, p.Status.PodIP+":7600")
	}
	return strings.Join(endpoints, ",")
}

// settle waits until the farm has that many coordinators. All must be live members and start
// builds, and three must vote.
func (f *farm) settle(size int) {
	f.Helper()
	for _, workload := range []string{"statefulset/farm", "deployment/farm-worker"} {
		kubectl(f.T, "rollout", "status", workload, fmt.Sprint("--timeout=", stuckAfter))
	}
	await(f.T, func(pods []pod) error {
		if len(coordinators(pods)) != size || slices.ContainsFunc(pods, func(p pod) bool { return !p.isReady() }) {
			return fmt.Errorf("the pods are %v; want %d coordinators, and all pods ready", names(pods), size)
		}
		out, err := exec.Command("lockd", "status", "--json", "--endpoints", endpointsOf(pods)).Output()
		var status admin.Status
		if err != nil || json.Unmarshal(out, &status) != nil || status.Fleet == nil || status.Fleet.Tolerates != 1 ||
			len(status.Nodes) != size || len(liveVoters(status)) != 3 ||
			slices.ContainsFunc(status.Nodes, func(n admin.NodeStatus) bool { return !n.Alive }) {
			return fmt.Errorf("the status is %s, %w; want %d live members and three voters", out, err, size)
		}
		f.cluster = status
		for _, p := range coordinators(pods) {
			if err := f.requests.send(http.MethodPost, p.url()+"/builds/probe"); err != nil {
				return fmt.Errorf("pod %s: %w", p.Metadata.Name, err)
			}
		}
		return nil
	})
	f.Logf("%s cluster %s has %d members, and the voters %v",
		time.Now().UTC().Format(time.TimeOnly), f.cluster.ClusterID, size, liveVoters(f.cluster))
}

// liveVoters returns the pods of the voters that are in contact with the leader.
func liveVoters(status admin.Status) (pods []string) {
	for _, n := range status.Nodes {
		if n.Voter && n.Alive {
			pods = append(pods, podOf(n.ID))
		}
	}
	return pods
}
