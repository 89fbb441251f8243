//go:build unix

package conformance

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
	"github.com/lockd-io/lockd/test/kit/leaktest"
	"github.com/lockd-io/lockd/test/kit/markdown"
)

// subjectVariable makes the test binary run a subject with the bug that it names.
const subjectVariable = "CONFORMANCE_SUBJECT"

// fakeVariable has the address of the node that stands in for the subject's fake.
const fakeVariable = "CONFORMANCE_FAKE"

func TestMain(m *testing.M) {
	if bug, ok := os.LookupEnv(subjectVariable); ok {
		runSubject(bug)
		return
	}
	leaktest.Main(m)
}

// startNode returns a suite for a cluster of one node.
func startNode(t *testing.T) Suite {
	t.Helper()
	s, err := server.Open(server.Config{Node: cluster.Config{
		ID: "n1", DataDir: t.TempDir(), Listen: "127.0.0.1:0", BootstrapExpect: 1, BootstrapWait: time.Millisecond,
	}})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, s.Close(context.Background())) })
	node := s.Node()
	require.NoError(t, node.WaitHealthy(t.Context()))
	return Suite{
		Cluster: node.Serving(), Operator: node.Admin(), Endpoints: []string{s.Addr().String()},
		Seed: 1, Time: time.Second, Locks: 1500,
	}
}

// run runs some cases against a subject with a bug, and returns their results.
func run(t *testing.T, s Suite, bug, only string) []Result {
	s.Program = clientdriver.Options{Command: os.Args[:1], Env: []string{subjectVariable + "=" + bug}}
	if s.Fake {
		s.Program.Env = append(s.Program.Env, fakeVariable+"="+s.Endpoints[0])
		s.Cluster, s.Endpoints = nil, nil
	}
	if slices.Contains([]string{ // only a timeout shows
		"sends a watch once", "revokes nothing", "declares nothing", "dials one address", "waits for lookups",
		"ignores roles", "ignores behind", "forgets a refused acquire",
		"trusts the handshake's cluster", "keeps spares", "keeps lost grants", "never resigns", "revives nothing",
		"forgets to close", "skips unknown events", "skips unknown losses", "learns nothing",
		"learns only at handshakes", "hides a spare", "settles an unknown detach", "only abandons a detach",
		"forgets a success", "hides obstacles", "keeps obstacles", "hears only its cluster",
	}, bug) {
		s.patience = 3 * time.Second
	}
	if bug == "never ends a dial" {
		s.patience = 8 * time.Second // enough for a correct client
	}
	s.Prefix, s.Only = s.Prefix+bug+"/", regexp.MustCompile(only)
	results, err := s.Run(t.Context())
	if err != nil || len(results) == 0 || len(results) != len(Cases(s.Only)) {
		t.Errorf("%s: %d results: %v", bug, len(results), err)
	}
	return results
}

func describe(r Result) string {
	return r.Case + " is " + string(r.Verdict) + ": " + r.Detail + "\n" + strings.Join(r.Exchange, "\n")
}

// It runs alone, because the dozens of subjects of the other tests would starve its node.
func TestCorrectClientPasses(t *testing.T) {
	kit.Large(t)
	cases := selectCases(nil)
	for i, r := range run(t, startNode(t), "none", "") {
		lacks := func(feature string) bool { return feature == "callers" || feature == "fleet" }
		if cases[i].topic != nil || slices.ContainsFunc(cases[i].needs, lacks) { // the subject has no API, and no fleet
			assert.Equal(t, verdict.Unsupported, r.Verdict, r.Case)
		} else if r.Verdict != verdict.Pass {
			t.Errorf("got %v; want a pass", describe(r))
		} else if r.Attempts > 1 {
			t.Logf("%s needed %d attempts", r.Case, r.Attempts)
		}
	}
}

func TestCorrectFakePasses(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	s := startNode(t)
	s.Fake = true
	cases := selectCases(nil)
	for i, r := range run(t, s, "none", "") {
		if r.Verdict != map[bool]verdict.Verdict{true: verdict.Pass, false: verdict.NotApplicable}[cases[i].fake] {
			t.Errorf("got %v; want a pass if the case applies to fakes", describe(r))
		}
	}
}

// A plantedBug is a subject's bug, the cases that must catch it, and a part of what they report.
type plantedBug struct{ bug, only, want string }

func TestPlantedBugsOfAFakeAreCaught(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	s := startNode(t)
	s.Fake = true
	wantCaught(t, s, []plantedBug{
		{"locks are shared", "^exclusion$", "TWO HOLDERS"},
		{"revokes nothing", "^forced-release$", "is lost"},
		{"drops min holds", "^min-hold$", "into a min hold"},
		{"sends notes as owners", "^note$", "although the lock was held"},
		{"deletes no value", "^values$", "the client loaded"},
	})
}

func TestPlantedBugsAreCaught(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	wantCaught(t, startNode(t), []plantedBug{
		{"never resigns", "^grace-period$", "STUCK"},
		{"counts from the response", "^delayed-response$", "a full TTL after its last renewal"},
		{"counts from the retry", "^delayed-response$", "a full TTL after its last renewal"},
		{"never expires", "^(partition|pause)$", "TWO HOLDERS"},
		{"keeps its first offset", "^(past|steady)-slew$", "TWO HOLDERS"},
		{"keeps an offset for max holds", "^past-slew-max-hold$", "TWO HOLDERS"},
		{"has no margin", "^steady-slew$", "TWO HOLDERS"},
		{"revives before its events", "^revival$", "TWO HOLDERS"},
		{"revives nothing", "^revival$", "to be valid again"},
		{"revives leaders and jobs", "^(work-election|job-result-first)$", "became valid again"},
		{"delivers expired grants", "^stale-grant$", "had expired"},
		{"ignores max holds", "^max-hold", "passed a check"},
		{"retries with a new id", "^lost-response$", "its own first attempt"},
		{"forgets its stamp", "^rollback$", "has forgotten"},
		{"forgets its cluster", "^same-cluster$", "did not name the cluster"},
		{"sends before opened", "^late-open$", "followed a delayed open"},
		{"has no salt", "^copy-acquires$", "TWO HOLDERS"},
		{"trusts an early done", "^copy-acquires$", "TWO HOLDERS"},
		{"tokens are floats", "^large-token$", "became"},
		{"ignores the window", "^many-locks$", "the client sent"},
		{"locks are shared", "^random$", "seed 1: worker"},
		{"drops min holds", "^min-hold$", "into a min hold"},
		{"releases instead of abandoning", "^min-hold-canceled$", "left a min hold"},
		{"closes without abandoning", "^min-hold-closed$", "left a min hold"},
		{"voids nothing", "^min-hold-stale$", "left a min hold"},
		{"drops reasons", "^note$", "do not show"},
		{"sends notes as owners", "^note$", "although the lock was held"},
		{"wants every grant", "^wanted$", "no request waits"},
		{"sends a watch once", "^wanted-reconnect$", "is wanted"},
		{"deletes no value", "^values$", "the client loaded"},
		{"stores concurrently", "^values-order$", `loaded "first"`},
		{"stores after a loss", "^values-lost$", "stored a value"},
		{"reports only failures", "^job-once$", "[failed] instead of [ok]"},
		{"reports only successes", "^job-failure$", "had to run"},
		{"takes a stop for a failure", "^job-stopped$", "[failed] instead of [stopped]"},
		{"only tries a job's lock", "^job-waits$", "did not wait"},
		{"swallows a tick's errors", "^job-(rejected|attempts|arguments)$", "not an error"},
		{"drops a job's attempts", "^job-attempts$", "has started its job"},
		{"drops a job's work", "^job-arguments$", "not an error"},
		{"drops a job's offset_s", "^job-declared$", "lacks the offset"},
		{"declares nothing", "^job-declared$", "the job's declaration"},
		{"takes either day for both", "^job-days$", "only one of its day fields"},
		{"closes without its results", "^job-closed$", "before its result was recorded"},
		{"swallows a tick's errors", "^job-window$", "skipped slot"},
		{"retries with a new id", "^job-lost-response$", "had to run"},
		{"never reports late", "^job-(revoked|release-fails)$", "instead of [ok]"},
		{"takes ended for a release", "^job-release-fails$", "instead of [ok]"},
		{"takes ended for a release", "^forced-end$", "reports success"},
		{"releases at a deadline", "^(work-lease|work-max-hold|work-election)$", "FREED UNDER WORK"},
		{"resigns after one TTL", "^grace-period$", "within the grace period"},
		{"keeps lost grants", "^work-max-hold$", "0 holders"},
		{"re-enters its last term", "^work-election$", "did not wait"},
		{"releases before its result", "^job-result-first$", "RUNS TWICE"},
		{"closes under work", "^work-close", "FREED UNDER WORK"},
		{"waits for its own caller", "^work-close-inside$", "its own caller"},
		{"forgets to close", "^work-close-inside$", "0 holders"},
		{"limits every wait", "^candidate-first$", "gave up"},
		{"ignores refusals", "^try-refused$", "still waits"},
		{"closes under work", "^job-outlasts-close$", "its job still runs"},
		{"dials one address", "^name-hung-address$", "timed out"},
		{"waits for lookups", "^lookup-other-endpoint$", "timed out"},
		{"forgets addresses", "^lookup-fails$", "an earlier lookup"},
		{"ignores roles", "^draining-node$", "timed out"},
		{"ignores roles", "^best-role$", "did not start at the leader"},
		{"forgets failures", "^mute-leader$", "two followers work"},
		{"leaves at a timeout", "^catches-up$", "before it had another"},
		{"switches to any node", "^all-draining$", "replaced a working connection"},
		{"leaves for a search", "^search-fails$", "replaced a working connection"},
		{"believes one refusal", "^one-refusal$", "unsupported"},
		{"believes a proxy", "^proxy-no-route$", "unsupported"},
		{"hedges its dials", "^(dead-address|slow-handshake)$", "two handshakes"},
		{"never ends a dial", "^dead-address$", "its only address"},
		{"replaces slow handshakes", "^slow-(handshake|failover)$", "only slow"},
		{"ends its dials at any node", "^slow-and-leaderless$", "only slow"},
		{"hurries to the leader", "^first-node$", "passed over a follower"},
		{"hurries to the leader", "^busy-follower$", "an idle client dialed"},
		{"keeps spares", "^first-node$", "spare connections"},
		{"stays on a follower", "^busy-follower$", "still uses a follower"},
		{"ignores pongs", "^slow-node$", "only slow"},
		{"learns nothing", "^(members|spare)$", "timed out"},
		{"learns only at handshakes", "^members-change$", "timed out"},
		{"leaves its proxy", "^members-unused$", "its endpoint served"},
		{"trusts any member", "^wrong-members$", "another cluster's node"},
		{"ignores its restriction", "^endpoints-only$", "LOCKD_ENDPOINTS_ONLY was set"},
		{"hides a spare", "^spare-only$", "mentions the spare"},
		{"hides obstacles", "^obstacle(-replaced|-spare)?$", "an error that says"},
		{"explains no resume", "^obstacle-resume$", "an error that says"},
		{"keeps obstacles", "^obstacle$", "a node that has died"},
		{"hears only its cluster", "^obstacle-(replaced|spare)$", "an error that says"},
		{"takes the fastest cluster", "^first-cluster$", "responded first"},
		{"trusts the handshake's cluster", "^restored-cluster$", "timed out"},
		{"names the address as Host", "^name-failover$", "the Host"},
		{"masks nothing", "^exclusion$", "an unmasked frame"},
		{"ignores behind", "^behind$", "timed out"},
		{"forgets a refused acquire", "^(refused-retry|unknown-status)$", "0 holders"},
		{"skips unknown events", "^unknown-event$", "acknowledges the event"},
		{"skips unknown losses", "^unknown-loss$", "is lost"},
		{"overtakes its release", "^background-(try|read|kind|close)$", "its release was pending"},
		{"leaves a job's result pending", "^background-job$", "its release was pending"},
		{"hides an expired lease", "^background-lost$", "an expired grant"},
		{"ignores deadlines", "^job-(stale|paused)$", "after its deadline"},
		{"keeps a detached grant", "^detach$", "passed a check"},
		{"ends a refused grant", "^detach-refused$", "its detach was refused"},
		{"retries with a new id", "^detach-retry$", "invalid"},
		{"settles an unknown detach", "^detach-unknown$", `"executed" to have 0 holders`},
		{"only abandons a detach", "^detach-unknown$", `"dropped" to have 0 holders`},
		{"frees after a failure", "^resume-failure$", "FREED TOO EARLY"},
		{"keeps its ticket", "^resume-stages$", "that the hold has ended"},
		{"forgets a success", "^resume-partition$", `"a" to have 0 holders`},
		{"keeps an unsent ticket", "^hand-off$", "still held after its enqueue"},
		{"discards a later stage", "^hand-off$", "FREED TOO EARLY"},
		{"hands off with a new key", "^hand-off$", "FREED TOO EARLY"},
		{"quotes a ticket", "^tickets$", "shows the key"},
	})
}

// bugsAtOnce bounds the subjects. They mostly wait, but more can starve the node in this process.
const bugsAtOnce = 32

func wantCaught(t *testing.T, s Suite, bugs []plantedBug) {
	var running sync.WaitGroup
	slots := make(chan struct{}, bugsAtOnce)
	for _, c := range bugs {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(c.bug, func(t *testing.T) { c.wantCaught(t, s) })
		})
	}
	running.Wait()
}

func (c plantedBug) wantCaught(t *testing.T, s Suite) {
	missed := func(r Result) bool {
		return r.Verdict != verdict.Violated || !strings.Contains(r.Detail, c.want) || r.Rule == "" || len(r.Exchange) == 0
	}
	var results []Result
	// A stall of this machine can hide a bug, by ending the lease that the bug would overstay.
	for try := range 5 {
		s.Prefix = fmt.Sprint(try)
		results = run(t, s, c.bug, c.only)
		if !slices.ContainsFunc(results, missed) {
			return
		}
	}
	for _, r := range results {
		t.Errorf("a client that %s: want %q, but %s", c.bug, c.want, describe(r))
	}
}

func TestUndeclaredFeatures(t *testing.T) {
	for _, r := range run(t, startNode(t), "no features", "^(shared|cancel-wait|forced-release)$") {
		want := verdict.Unsupported
		if r.Case == "forced-release" {
			want = verdict.Pass
		}
		if r.Verdict != want {
			t.Errorf("got %v; want %v", describe(r), want)
		}
	}
}

func TestDocumentListsEveryCase(t *testing.T) {
	page := markdown.Read(t, "PROTOCOL.md")
	cases := page.Section("Cases").Text()
	_, fakeCases, _ := strings.Cut(page.Section("Test a fake").Text(), "These cases apply")
	for _, c := range selectCases(nil) {
		if !strings.Contains(cases, "`"+c.name+"`") {
			t.Errorf("PROTOCOL.md does not list %s", c.name)
		}
		if strings.Contains(fakeCases, "`"+c.name+"`") != c.fake {
			t.Errorf("PROTOCOL.md is wrong about whether %s applies to a fake", c.name)
		}
	}
}
