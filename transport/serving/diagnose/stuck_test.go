package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/history"
)

// A scene is a real state machine with its history. Each party has its own session.
type scene struct {
	t       *testing.T
	state   *fsm.State
	history history.Recorder
	now     api.Instant
}

type party struct {
	*scene
	id    api.SessionID
	grant api.GrantID
}

func newScene(t *testing.T) *scene {
	s := &scene{t: t, state: fsm.New()}
	s.state.Watch(true)
	s.pass(api.Second)
	return s
}

func (s *scene) apply(commands ...api.Command) []api.Outcome {
	outcomes := s.state.Apply(s.state.Applied()+1, 1, &fsm.Entry{Term: 1, Now: s.now, Commands: commands})
	s.history.Add(s.state, s.now, outcomes)
	return outcomes
}

func (s *scene) pass(d api.Duration) {
	s.now = s.now.Add(d)
	s.apply()
}

// acquire opens a session, and sends an acquire with a generated owner unless it names one.
func (s *scene) acquire(label string, ttl api.Duration, c api.Command) party {
	open := api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: uint64(s.state.Applied())}, TTL: ttl, Label: label}
	p := party{scene: s, id: s.apply(open)[0].Result.Session}
	c.Op, c.Session, c.Seq = api.OpAcquire, p.id, 1
	if c.Owner == "" {
		c.Owner = "~1.1"
	}
	r := s.apply(c)[0].Result
	require.Contains(s.t, []api.Status{api.StatusOK, api.StatusQueued, api.StatusBusy}, r.Status)
	p.grant = r.Grant
	return p
}

func (s *scene) hold(label string, specs ...api.LockSpec) party {
	return s.acquire(label, api.Hour, api.Command{Specs: specs, Wait: api.Forever})
}

// timeOut lets n waits time out, one in each second.
func (s *scene) timeOut(n int, c api.Command) {
	c.Wait = api.Second
	for range n {
		s.acquire("waiter", api.Hour, c)
		s.pass(api.Second)
	}
}

func (p party) send(c api.Command) {
	c.Session, c.Seq = p.id, 2
	require.Equal(p.t, api.StatusOK, p.apply(c)[0].Result.Status)
}

func (s *scene) survey() *Survey {
	look := func(f func(fsm.BriefView)) error { f(s.state.PeekAt(s.now)); return nil }
	return &Survey{stuck: findStuck(&Node{Look: look, Unserved: s.history.Unserved})}
}

// put creates an etcd key in the queue of the lock x.
func (s *scene) put(value string) {
	put := keyspace.Op{Kind: keyspace.Put, Interval: keyspace.Interval{Key: "x/1f"}, Value: value, Lease: 0x1f}
	p := s.hold("node", backend.Exclusive("unrelated"))
	for i, q := range []keyspace.Request{
		{Kind: keyspace.Grant, Lease: 0x1f, TTL: 3600},
		{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{put}}},
	} {
		body := string(fsm.AppendKeyspaceRequest(nil, &q))
		s.apply(api.Command{Op: api.OpKeyspace, Session: p.id, Seq: api.Seq(2 + i), Body: body})
	}
	s.pass(60 * api.Second)
}

func wants(specs ...api.LockSpec) api.Command { return api.Command{Specs: specs} }

func TestStuckLocks(t *testing.T) {
	x, y := backend.Exclusive("x"), backend.Exclusive("y")
	read := api.LockSpec{Name: "x", Kind: api.KindLock, Mode: api.Shared}
	permit := api.LockSpec{Name: "x", Kind: api.KindSemaphore, Mode: api.Counted, Permits: 1, Limit: 2}
	old := func(s *scene, specs ...api.LockSpec) party {
		defer s.pass(60 * api.Second)
		return s.hold("hung", specs...)
	}
	run := func(terms api.RunTerms) api.Command {
		return api.Command{Specs: []api.LockSpec{x}, Job: &api.JobReport{Name: "x", RunTerms: terms}, Clock: 1}
	}
	job, plain := run(api.RunTerms{}), run(api.RunTerms{HistoryOnly: true})
	behind := func(holder, waiter api.Command) func(*scene) {
		return func(s *scene) {
			s.acquire("hung", api.Hour, holder)
			s.pass(60 * api.Second)
			s.timeOut(3, waiter)
		}
	}
	thrice := func(f func(s *scene)) func(*scene) {
		return func(s *scene) { old(s, x); f(s); f(s); f(s) }
	}
	for what, c := range map[string]struct {
		happens func(*scene)
		want    string // the lock, its holder, and the number of other holds
	}{
		"three timeouts": {func(s *scene) { old(s, x); s.timeOut(3, wants(x)) }, "x hung 0"},
		"two timeouts":   {func(s *scene) { old(s, x); s.timeOut(2, wants(x)) }, ""},
		"cancellations": {thrice(func(s *scene) {
			s.hold("waiter", x).send(api.Command{Op: api.OpAbandon, Target: 1})
		}), "x hung 0"},
		"closed sessions": {thrice(func(s *scene) { s.hold("waiter", x).send(api.Command{Op: api.OpClose}) }), "x hung 0"},
		"dead sessions": {thrice(func(s *scene) {
			s.acquire("waiter", api.Second, api.Command{Specs: []api.LockSpec{x}, Wait: api.Forever})
			s.pass(2 * api.Second)
		}), ""},
		"standbys": {thrice(func(s *scene) { s.hold("standby", x) }), ""},
		"tries":    {thrice(func(s *scene) { s.acquire("trier", api.Hour, wants(x)) }), ""},
		"campaigns": {thrice(func(s *scene) {
			s.timeOut(1, api.Command{Specs: []api.LockSpec{x}, Owner: "anna"})
		}), ""},
		"reentrant owners": {thrice(func(s *scene) {
			s.timeOut(1, api.Command{Specs: []api.LockSpec{x}, Owner: "anna", Detect: true})
		}), "x hung 0"},
		"a hold of 59 s": {func(s *scene) { s.hold("hung", x); s.timeOut(3, wants(x)); s.pass(56 * api.Second) }, ""},
		"a hold of 60 s": {func(s *scene) { s.hold("hung", x); s.timeOut(3, wants(x)); s.pass(57 * api.Second) }, "x hung 0"},
		"waits of 120 s": {func(s *scene) { old(s, x); s.timeOut(3, wants(x)); s.pass(118 * api.Second) }, "x hung 0"},
		"waits of 121 s": {func(s *scene) { old(s, x); s.timeOut(3, wants(x)); s.pass(119 * api.Second) }, ""},
		"a holder that was replaced": {func(s *scene) {
			first := old(s, x)
			s.timeOut(3, wants(x))
			first.send(api.Command{Op: api.OpRelease, Grant: first.grant})
			old(s, x)
			s.timeOut(2, wants(x))
		}, ""},
		"the rest of a min hold": {func(s *scene) {
			p := s.acquire("done", api.Hour, api.Command{Specs: []api.LockSpec{x}, MinHold: api.Hour})
			p.send(api.Command{Op: api.OpRelease, Grant: p.grant})
			s.pass(60 * api.Second)
			s.timeOut(3, wants(x))
		}, ""},
		"readers behind a writer": {func(s *scene) {
			old(s, read)
			s.hold("writer", x)
			s.timeOut(3, wants(read))
		}, "x hung 0"},
		"an old and a new permit": {func(s *scene) {
			old(s, permit)
			s.hold("new", permit)
			s.timeOut(3, wants(permit))
		}, "x hung 0"},
		"more readers than a batch": {func(s *scene) {
			s.hold("first", read)
			for range 2 * stuckBatch {
				s.hold("reader", read)
			}
			s.pass(60 * api.Second)
			s.timeOut(3, wants(x))
		}, fmt.Sprint("x first ", 2*stuckBatch)},
		"a wait for two names": {func(s *scene) { old(s, read); old(s, y); s.timeOut(3, wants(read, y)) }, "y hung 0"},
		"an upgrade": {func(s *scene) {
			p := s.hold("upgrader", read)
			old(s, read)
			for i := range api.Seq(3) {
				s.apply(api.Command{
					Op: api.OpAcquire, Session: p.id, Seq: 2 + i, Owner: "~1.1", Specs: []api.LockSpec{x}, Converts: p.grant,
					Wait: api.Second,
				})
				s.pass(api.Second)
			}
		}, "x hung 0"},
		"an etcd mutex":    {func(s *scene) { s.put(""); s.timeOut(3, wants(x)) }, "x etcd client, lease 1f 0"},
		"an etcd election": {func(s *scene) { s.put("anna"); s.timeOut(3, wants(x)) }, ""},
		"a manual hold": {func(s *scene) {
			s.acquire("node", api.Hour, api.Command{
				Specs: []api.LockSpec{x}, Behalf: api.BehalfNobody, Nonce: api.Nonce{Hi: 1, Lo: 1}.Remembered(),
				Manual: &api.ManualHold{Value: "freeze"},
			})
			s.pass(60 * api.Second)
			s.timeOut(3, wants(x))
		}, ""},
		"runs that are no jobs": {behind(plain, plain), "x hung 0"},
		"a job holds":           {behind(job, plain), ""},
		"jobs wait":             {behind(plain, job), ""},
		"a snapshot was installed": {func(s *scene) {
			old(s, x)
			s.timeOut(3, wants(x))
			s.history.Reset()
		}, ""},
	} {
		t.Run(what, func(t *testing.T) {
			s := newScene(t)
			c.happens(s)
			var got []string
			for _, l := range s.survey().stuck {
				got = append(got, fmt.Sprint(l.name, " ", l.holder(), " ", l.others))
			}
			assert.Equal(t, c.want, strings.Join(got, ", "))
		})
	}
}

// The remedy frees a detached lock, whether a worker hangs with it or none comes.
func TestStuckDetachedLock(t *testing.T) {
	x, key := backend.Exclusive("x"), api.HashHoldKey("key")
	for _, level := range []api.Level{api.LevelTickets, api.LevelParks} {
		for _, hasWorker := range []bool{false, true} {
			s := newScene(t)
			s.state = fsm.NewAt(level)
			s.state.Watch(true)
			p := s.hold("web", x)
			p.send(api.Command{Op: api.OpDetach, Grant: p.grant, Specs: []api.LockSpec{x}, HoldKey: key, MaxHold: api.Hour})
			s.pass(50 * api.Second)
			if hasWorker {
				s.acquire("worker", api.Hour, api.Command{Specs: []api.LockSpec{x}, Resume: true, HoldKey: key})
			}
			s.pass(10 * api.Second)
			s.timeOut(3, wants(x))
			found := stuckLocks(s.survey())
			require.Len(t, found, 1)

			revoke := api.Command{Op: api.OpForce, Specs: []api.LockSpec{x}}
			_, flags, _ := strings.Cut(found[0].Remedy, "lockd revoke --force ")
			if flags != "x" {
				_, err := fmt.Sscanf(flags, "--token %d x", &revoke.Token)
				require.NoError(t, err)
			}
			s.hold("operator", backend.Exclusive("y")).send(revoke)
			assert.Empty(t, s.state.View().Lock("x").Holders, "level %d: %s", level, found[0].Remedy)
		}
	}
}

// A caller learns only of the locks that it can read, and a scrape stays small.
func TestStuckLocksRespectThePolicy(t *testing.T) {
	s := newScene(t)
	names := []string{"-a; reboot", "b\u202e", "b\u202d"}
	for i := range stuckSamplesMax {
		names = append(names, fmt.Sprint("c", i))
	}
	for _, name := range names {
		s.hold("hung", backend.Exclusive(name))
		s.timeOut(3, wants(backend.Exclusive(name)))
	}
	s.pass(45 * api.Second)
	survey := s.survey()
	reader := func(prefix string) *access.Caller {
		const policy = "identities: [{name: me, auth-tokens: [%s], rules: [{prefix: %q, rights: [read]}]}]\n"
		return accesstest.Open(t, fmt.Sprintf(policy, access.HashAuthToken("me"), prefix)).Caller("test", nil, nil).With("me")
	}
	found := survey.Report(reader("-a")).Findings
	require.Len(t, found, 1)
	assert.Regexp(t, `run lockd revoke --force --token \d+ -- '-a; reboot'$`, found[0].Remedy)
	assert.Len(t, survey.StuckSamples(reader("-a")), 1)
	assert.Len(t, survey.StuckSamples(reader("b")), 1, "both names look alike")
	assert.Empty(t, survey.StuckSamples(reader("d")))

	many := Survey{}
	for _, name := range names {
		many.stuck = append(many.stuck, stuckLock{name: name})
	}
	assert.Len(t, many.StuckSamples(reader("")), stuckSamplesMax)
}
