package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/contain"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
	"github.com/lockd-io/lockd/transport/serving/history"
	"github.com/lockd-io/lockd/transport/serving/jobs"
)

// A fakeCluster simulates three healthy nodes, n1 to n3, led by n1. The system test TestDoctor
// covers real nodes.
type fakeCluster struct {
	jobs jobs.Problems
	admin.Status
	began      time.Time
	links      map[string]admin.Link     // of n1
	clients    []admin.ClientCertificate // of n2
	quotas     []admin.QuotaUse          // of n2
	mirror     string                    // of n2
	troubles   []admin.MirrorTrouble     // of n2
	rival      string                    // of n2
	overload   string                    // of n2
	commitWait time.Duration
	join       string                         // of n2
	delay      time.Duration                  // of each response
	resolved   time.Time                      // when the members' names are
	silent     map[string]bool                // unreachable for the doctor
	refuses    string                         // denies the doctor access
	rate       map[string]float64             // clock rates; 0 means 1
	applied    map[string]int                 // entries per second; 0 means 1000
	says       map[string]func(*admin.Status) // modifies a node's status
	at         map[string]string              // the node that responds at another's address
	state      *fsm.State
	history    history.Recorder
}

func newFakeCluster() *fakeCluster {
	w := &fakeCluster{
		began: time.Now().Add(-time.Hour), delay: time.Millisecond, silent: map[string]bool{}, rate: map[string]float64{},
		applied: map[string]int{}, says: map[string]func(*admin.Status){}, at: map[string]string{},
		state: fsm.New(),
	}
	w.Status = admin.Status{ClusterID: "c", Leader: "n1", Level: 2}
	for _, id := range []string{"n1", "n2", "n3"} {
		w.Nodes = append(w.Nodes, admin.NodeStatus{ID: id, Address: id + ":7600", Voter: true, Alive: true})
	}
	return w
}

func (w *fakeCluster) die(id string) {
	w.silent[id] = true
	w.Nodes[slices.IndexFunc(w.Nodes, func(n admin.NodeStatus) bool { return n.ID == id })].Alive = false
}

// hide puts the cluster behind a proxy.
func (w *fakeCluster) hide() {
	for _, n := range w.Nodes {
		w.silent[n.ID] = true
	}
}

// empty restarts a node with an empty data directory.
func (w *fakeCluster) empty(id string) {
	w.die(id)
	w.silent[id], w.says[id] = false, func(s *admin.Status) { s.ClusterID, s.Leader, s.Nodes = "", "", nil }
}

func (w *fakeCluster) statusOf(id string) admin.Status {
	s, lived, rate, applied := w.Status, time.Since(w.began), w.rate[id], w.applied[id]
	if rate == 0 {
		rate = 1
	}
	if applied == 0 {
		applied = 1000
	}
	s.Node, s.AppliedIndex = id, api.Index(lived.Seconds()*float64(applied))
	s.Condition = admin.Condition{
		Build: "v1", Latest: 2, Clock: time.Duration(float64(lived) * rate), Descriptors: 20000, DescriptorsWanted: 16960,
	}
	if say := w.says[id]; say != nil {
		say(&s)
	}
	return s
}

// fakeBackend serves a fakeCluster's statuses.
type fakeBackend struct{ *fakeCluster }

func (a fakeBackend) Status(context.Context) (admin.Status, error) { return a.statusOf("n1"), nil }

func (a fakeBackend) AwaitLookup(context.Context, ...string) { time.Sleep(time.Until(a.resolved)) }

func (a fakeBackend) StatusAt(ctx context.Context, address string) (admin.Status, error) {
	a.AwaitLookup(ctx, address)
	time.Sleep(a.delay / 2)
	id := strings.TrimSuffix(address, ":7600")
	if a.silent[id] {
		return admin.Status{}, errors.New("connection refused")
	}
	if a.refuses == id {
		return admin.Status{}, lockapi.ErrForbidden
	}
	if other := a.at[id]; other != "" {
		id = other
	}
	s := a.statusOf(id)
	time.Sleep(a.delay / 2)
	return s, ctx.Err()
}

// Health polls the members as n1 does. A firewall between the doctor and a node does not affect it.
func (a fakeBackend) Health(context.Context) (all []admin.NodeHealth) {
	for _, n := range a.Nodes {
		h := admin.NodeHealth{ID: n.ID}
		if s := a.statusOf(n.ID); n.Alive {
			h = admin.NodeHealth{ID: n.ID, Responded: true, Applied: s.AppliedIndex, Waiting: s.Waiting, Condition: s.Condition}
		}
		if n.ID == "n1" {
			h.Links = a.links
		}
		if n.ID == "n2" {
			h.ClientCertificates, h.Quotas, h.Join = a.clients, a.quotas, a.join
			h.Rival = a.rival
			h.Overload = a.overload
			h.CommitWait = a.commitWait
			h.Mirror, h.MirrorTroubles = a.mirror, a.troubles
		}
		all = append(all, h)
	}
	return all
}

func (a fakeBackend) Look(f func(fsm.BriefView)) error {
	f(a.state.PeekAt(0))
	return nil
}

// restoreKeys restores a backup that has this many Redis keys.
func (w *fakeCluster) restoreKeys(keys int, ttl api.Duration) {
	write := api.Command{Op: api.OpWrite, Session: 1, Seq: 1}
	for i := range keys {
		write.Writes = append(write.Writes, api.Write{Name: fmt.Sprint("k", i), Kind: api.WritePut, Value: "v", TTL: ttl})
	}
	old := fsm.New()
	open := api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: api.Hour}
	old.Apply(1, 1, &fsm.Entry{Term: 1, Commands: []api.Command{open, write}})
	w.state.Apply(1, 1, &fsm.Entry{Term: 1, Commands: []api.Command{
		{Op: api.OpRecover, Nonce: api.Nonce{Hi: 1}, Floor: old.FloorAfter(0), Body: old.Inheritance()[0]},
	}})
}

func (w *fakeCluster) expectJobs(n api.Seq) {
	apply := func(c api.Command) {
		c.Identity = "web"
		w.state.Apply(w.state.Applied()+1, 1, &fsm.Entry{Term: 1, Commands: []api.Command{c}})
	}
	apply(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: api.Hour})
	for i := range n {
		expect := &api.JobReport{Name: fmt.Sprint(i), Action: api.JobExpect, Expect: api.Hour}
		apply(api.Command{Op: api.OpJob, Session: 1, Seq: i + 1, Job: expect})
	}
}

// hang holds a lock for a minute, while three waits for it time out.
func (w *fakeCluster) hang() {
	w.state.Watch(true)
	apply := func(now api.Duration, commands ...api.Command) {
		e := &fsm.Entry{Term: 1, Now: api.Instant(now), Commands: commands}
		w.history.Add(w.state, e.Now, w.state.Apply(w.state.Applied()+1, 1, e))
	}
	apply(0, api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: api.Hour, Label: "web1"})
	for i := range api.Seq(4) {
		apply(0, api.Command{
			Op: api.OpAcquire, Session: 1, Seq: i + 1, Owner: fmt.Sprint("~", i), Wait: 60 * api.Second,
			Specs: []api.LockSpec{{Name: "ledger", Kind: api.KindLock, Mode: api.Exclusive}},
		})
	}
	apply(61 * api.Second)
}

// The cluster is healthy, so scripts that wait for that continue. But not all is well.
func TestStuckLockKeepsTheExitCode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeCluster()
		w.hang()
		var out strings.Builder
		require.NoError(t, w.examine(t).print(&out, false))
		require.Contains(t, out.String(), `1. "ledger" has been held by web1 for 1m1s`)
		require.NotContains(t, out.String(), "All is well")
	})
}

// examine runs the doctor against a real monitor on n1.
func (w *fakeCluster) examine(t *testing.T) *diagnosis {
	c := fakeBackend{w}
	problems := func(context.Context) jobs.Problems { return w.jobs }
	polled := diagnose.Node{
		Status: c.Status, Examine: c.Health, Look: c.Look, Jobs: problems, Unserved: w.history.Unserved,
	}
	monitor := diagnose.NewMonitor(polled, contain.New(nil))
	r, err := examine(t.Context(), c, func(...string) ([]diagnose.Finding, error) {
		return monitor.Examine().Findings(), nil
	})
	require.NoError(t, err)
	return r
}

// Each check finds its own problem and no other. A healthy cluster has no findings.
func TestChecks(t *testing.T) {
	of := func(c func(*admin.Condition)) func(*admin.Status) { return func(s *admin.Status) { c(&s.Condition) } }
	found := map[string]bool{diagnose.StuckLock: true} // see TestStuckLockKeepsTheExitCode
	for _, c := range []struct {
		what     string
		happens  func(*fakeCluster)
		findings string // "CHECK NODE: substring of the problem"
	}{
		{"all is well", func(*fakeCluster) {}, ""},
		{"answers are slow", func(w *fakeCluster) { w.delay = time.Second }, ""},
		{"two nodes are down", func(w *fakeCluster) { w.die("n2"); w.die("n3") }, "quorum : 1 of 3 voters"},
		{"an election", func(w *fakeCluster) { w.Leader = "" }, "quorum : no leader"},
		{"nothing is committed", func(w *fakeCluster) {
			w.commitWait = 12 * time.Second
		}, "stall : commands have waited at n2 for 12s"},
		{"a node does not trust itself", func(w *fakeCluster) {
			w.says["n2"] = func(s *admin.Status) { s.Waiting = "in doubt: ask" }
		}, "readiness n2: in doubt"},
		{"a full disk", func(w *fakeCluster) {
			w.says["n2"] = func(s *admin.Status) {
				s.Condition.Disk = "the disk is full: make room"
				s.Waiting = s.Condition.Disk
			}
		}, "disk n2: the disk is full"},
		{"a slow disk", func(w *fakeCluster) {
			w.says["n1"] = of(func(c *admin.Condition) { c.WriteTime = 2 * time.Millisecond })
			w.says["n2"] = of(func(c *admin.Condition) { c.WriteTime = 150 * time.Millisecond })
		}, "slow-disk n2: a log write takes 150ms, compared with 2ms on the fastest node"},
		{"a lossy link", func(w *fakeCluster) {
			w.links = map[string]admin.Link{"n2": {Loss: 0.1}}
		}, "slow-network : 10% between n1 and n2"},
		{"slow disks", func(w *fakeCluster) {
			for i, id := range []string{"n1", "n2", "n3"} {
				w.says[id] = of(func(c *admin.Condition) { c.WriteTime = time.Duration(i+1) * 150 * time.Millisecond })
			}
		}, ""},
		{"an old certificate", func(w *fakeCluster) {
			w.says["n3"] = func(s *admin.Status) {
				s.Condition.Certificate = "it expires: issue"
				s.Waiting = s.Condition.Certificate
			}
		}, "certificate n3: it expires"},
		{"old client certificates", func(w *fakeCluster) {
			for i := range 12 {
				w.clients = append(w.clients, admin.ClientCertificate{
					Name: "jobs", Host: string(rune('a' + i)), Due: w.began, Used: time.Now(), Until: time.Now().Add(time.Hour),
				})
			}
		}, `client-certificate : "jobs" expires at 2000-01-01 01:00:00 UTC; it connects from ` +
			"a, b, c, d, e, f, g, h, i, j and 2 more"},
		{"a policy became invalid", func(w *fakeCluster) {
			w.says["n2"] = func(s *admin.Status) {
				s.Condition.Files = "invalid policy file: p.yaml: line 3: unknown key"
				s.Waiting = s.Condition.Files
			}
		}, "invalid-file n2: invalid policy file: p.yaml: line 3: unknown key"},
		{"a snapshot was unrestorable", func(w *fakeCluster) {
			w.says["n2"] = func(s *admin.Status) { s.Condition.Snapshot = "it cannot be restored" }
		}, "snapshot n2: it cannot be restored"},
		{"Redis is a replica", func(w *fakeCluster) { w.mirror = "READONLY" }, "mirror n2: READONLY"},
		{"Redis denies a key", func(w *fakeCluster) {
			w.troubles = []admin.MirrorTrouble{{Name: "a", Problem: "is denied"}}
		}, `mirror n2: "a" is denied`},
		{"a second cluster", func(w *fakeCluster) { w.rival = "x is in another" }, "rival n2: x is in another"},
		{"a flood", func(w *fakeCluster) { w.overload = "handshakes delayed" }, "overload n2: handshakes delayed"},
		{"a short join list", func(w *fakeCluster) { w.join = "join omits b:1" }, "join n2: join omits b:1"},
		{"an emptied data directory", func(w *fakeCluster) { w.empty("n3") }, "data-dir n3: empty data directory"},
		{"one node is down", func(w *fakeCluster) { w.die("n3") }, "down : no response from n3; if one more"},
		{"a spare is down", func(w *fakeCluster) {
			w.Nodes[2].Voter = false
			w.Nodes = append(w.Nodes, admin.NodeStatus{ID: "n4", Address: "n4:7600", Voter: true, Alive: true})
			w.die("n3")
		}, "down : no response from n3"},
		{"two nodes", func(w *fakeCluster) { w.Nodes = w.Nodes[:2] }, "redundancy : two voters"},
		{"a fleet's discovery is wrong", func(w *fakeCluster) {
			w.Fleet = &admin.FleetStatus{Problems: []string{"discovery omits running replicas: n2"}}
		}, "fleet : discovery omits"},
		{"one node", func(w *fakeCluster) { w.Nodes = w.Nodes[:1] }, ""},
		{"a firewall", func(w *fakeCluster) { w.silent["n2"] = true },
			"address n2: unreachable at n2:7600, although the cluster was just in contact with it: connection refused"},
		{"a proxy", (*fakeCluster).hide, ""},
		{"a proxy, and a node is down", func(w *fakeCluster) { w.hide(); w.die("n3") }, "down : no response from n3"},
		{"a proxy, and a slow node", func(w *fakeCluster) { w.hide(); w.applied["n2"] = 900 }, "lag n2: lags behind"},
		{"a wrong address", func(w *fakeCluster) { w.at["n2"] = "n3" }, "address n2: leads to node n3"},
		{"too many sessions", func(w *fakeCluster) {
			for _, id := range []string{"n1", "n2", "n3"} {
				w.says[id] = of(func(c *admin.Condition) { c.Size = "90 % of a limit are used: look" })
			}
		}, "size : 90 % of a limit"},
		{"many jobs", func(w *fakeCluster) { w.expectJobs(806) }, ""},
		{"too many jobs", func(w *fakeCluster) { w.expectJobs(807) },
			`quota : "web" uses 807 of its quota of 1008 jobs`},
		{"too many watches", func(w *fakeCluster) {
			w.quotas = []admin.QuotaUse{{Identity: "web", Resource: "watches", Used: 9, Allowed: 10}}
		}, `quota n2: "web" uses 9 of its quota of 10 watches`},
		{"another policy", func(w *fakeCluster) {
			w.says["n2"] = of(func(c *admin.Condition) { c.Policy = "abc" })
		}, "policy : n1, n3 with none; n2 with abc"},
		{"a policy that does not know the doctor", func(w *fakeCluster) { w.refuses = "n3" },
			"policy n3: denies this client"},
		{"a slow node", func(w *fakeCluster) { w.applied["n2"] = 900 }, "lag n2: lags behind"},
		{"a fast clock", func(w *fakeCluster) { w.rate["n2"] = 1.2 }, "clock n2: 20% faster"},
		{"a slow clock", func(w *fakeCluster) { w.rate["n3"] = 0.9 }, "clock n3: 10% slower"},
		{"a clock as good as any", func(w *fakeCluster) { w.rate["n3"] = 1.0005 }, ""},
		{"tokens ahead of the clock", func(w *fakeCluster) {
			w.says["n1"] = of(func(c *admin.Condition) { c.Floor = "the token counter is ahead of the clock" })
		}, "token-floor n1: ahead of the clock"},
		{"a restored hold without an expiry", func(w *fakeCluster) { w.restoreKeys(1, 0) }, `restored-hold : "k0" is held`},
		{"a restored hold that expires", func(w *fakeCluster) { w.restoreKeys(1, api.Hour) }, ""},
		{"rejected ticks", func(w *fakeCluster) {
			w.jobs.Refused = []jobs.Problem{{Job: "report", Text: "rejected on web1"}}
		}, `job : job "report": rejected on web1`},
		{"a stale zone database", func(w *fakeCluster) {
			w.jobs.StaleZones = []jobs.Problem{{Job: "report", Text: "an hour apart"}}
		}, `time-zone n1: job "report": an hour apart`},
		{"few files", func(w *fakeCluster) {
			w.says["n1"] = of(func(c *admin.Condition) { c.Descriptors = 1024 })
		}, "open-files n1: open file limit is 1024"},
		{"no limit of files", func(w *fakeCluster) { w.says["n1"] = of(func(c *admin.Condition) { c.Descriptors = 0 }) }, ""},
		{"an older build", func(w *fakeCluster) {
			w.says["n3"] = of(func(c *admin.Condition) { *c = admin.Condition{Build: "v0", Clock: c.Clock} })
		}, "version : n3 with v0 (feature level 0)"},
		{"an upgrade", func(w *fakeCluster) { w.Level = 1 }, "version : still at feature level 1 of 2"},
		{"no cluster yet", func(w *fakeCluster) {
			w.Status = admin.Status{}
			w.says["n1"] = func(s *admin.Status) { s.Waiting = "found 2 of 3 nodes: start the others" }
		}, "readiness n1: found 2 of 3"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newFakeCluster()
			c.happens(w)
			r := w.examine(t)
			var out strings.Builder
			if err := r.print(&out, false); (err == nil) != (c.findings == "") ||
				err != nil && cli.ExitCode(err) != cli.ExitProblemsFound {
				t.Errorf("%s: got %v\n%s\nwant ExitProblemsFound if and only if there are findings", c.what, err, &out)
			}
			got := r.Findings
			if strings.HasPrefix(c.findings, "data-dir") { // the cluster also lacks that member
				got = slices.DeleteFunc(got, func(f diagnose.Finding) bool { return f.Check == "down" })
			}
			if c.findings == "" {
				return
			}
			check, rest, _ := strings.Cut(c.findings, " ")
			node, problem, _ := strings.Cut(rest, ": ")
			found[check] = true
			if len(got) != 1 || got[0].Check != check || got[0].Node != node ||
				!strings.Contains(got[0].Problem, problem) || got[0].Remedy == "" {
				t.Errorf("%s: %+v, not %s", c.what, got, c.findings)
			}
		})
	}
	for _, row := range diagnose.Checks() {
		if !found[row.Name] {
			t.Errorf("no test produces what the check %q finds", row.Name)
		}
	}
}

// Behind a proxy, the doctor counts the nodes that the cluster reaches, and says what it left out.
func TestBehindAProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeCluster()
		w.hide()
		var out strings.Builder
		require.NoError(t, w.examine(t).print(&out, false))
		want := "All is well. Nodes: 3. Leader: n1.\n\nThe checks address, clock and data-dir did not run, because " +
			fmt.Sprintf(unreachedReason, "n1 at n1:7600: connection refused") + "\n"
		if out.String() != want {
			t.Errorf("got %q; want %q", &out, want)
		}
	})
}

// A member that the doctor must not dial is not unreachable, even if another one responds.
func TestRestrictedToEndpoints(t *testing.T) {
	probes := []diagnose.Probe{{First: diagnose.Sample{Status: admin.Status{Node: "n1"}}}, {Err: operator.ErrNotEndpoint}}
	require.Contains(t, whyIndirect(probes), "--endpoints-only")
}

// The doctor lists the first restored holds, and counts the rest.
func TestManyRestoredHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeCluster()
		w.restoreKeys(620, 0)
		if all := w.examine(t).Findings; len(all) != 21 || !strings.HasPrefix(all[20].Problem, "600 more") {
			t.Errorf("got %+v; want 20 holds, and 600 more", all)
		}
	})
}

// A member that restarts with an empty data directory is running, so "restart it" would not help.
func TestEmptiedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeCluster()
		w.empty("n3")
		if f := w.examine(t).Findings[0]; !strings.HasSuffix(f.Remedy, "lockd members replace n3 n3 n3:7600") {
			t.Errorf("got %+v; want advice to replace n3", f)
		}
	})
}

// Findings are sorted by severity.
func TestOrderOfFindings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeCluster()
		w.rate["n1"] = 2
		w.says["n2"] = func(s *admin.Status) { s.Condition.Disk = "full: make room" }
		w.die("n3")
		r := w.examine(t)
		var order []string
		for _, f := range r.Findings {
			order = append(order, f.Check)
		}
		if got := fmt.Sprint(order); got != "[disk down clock]" {
			t.Errorf("got %v; want %v", got, "[disk down clock]")
		}
		var out strings.Builder
		if err := r.print(&out, true); cli.ExitCode(err) != cli.ExitProblemsFound ||
			!strings.Contains(out.String(), `"healthy": false`) {
			t.Errorf("got %v\n%s\nwant ExitProblemsFound and an unhealthy report", err, &out)
		}
	})
}
