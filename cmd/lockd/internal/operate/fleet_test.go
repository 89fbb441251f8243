package operate

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// A fakeReplica describes a status. IDs and addresses are letters, and a member's are the same.
type fakeReplica struct {
	id              string // if it differs from the address
	cluster, leader string
	voters, listed  string
	term, index     int  // 0 without a log
	kept            bool // the log is an earlier cluster's
	minReplicas     int
	manual, denies  bool
	deposed         bool // it steps down when it is asked to confirm its quorum
}

type fakeFleet map[rune]fakeReplica

// serve returns the real addresses, and a function that returns what the replicas have been told.
// They have a leader from then on.
func (f fakeFleet) serve(t *testing.T) (addresses map[rune]string, told func() map[rune]admin.Recovery) {
	addresses = make(map[rune]string)
	var mu sync.Mutex
	claims := make(map[rune]admin.Recovery)
	for _, at := range "abcdep" {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			w.Header().Set("Content-Type", "application/json")
			switch r, running := f[at]; {
			case !running:
				panic(http.ErrAbortHandler)
			case r.denies:
				http.Error(w, `{"code":"forbidden"}`, http.StatusForbidden)
			case q.URL.Path == "/v1/sessions" && r.deposed && len(claims) == 0:
				r.leader = ""
				f[at] = r
				http.Error(w, `{"code":"unavailable"}`, http.StatusServiceUnavailable)
			case q.URL.Path == "/v1/sessions":
				_, _ = io.WriteString(w, `{"sessions":[]}`)
			case q.Method == http.MethodPost:
				var claim admin.Recovery
				assert.NoError(t, json.NewDecoder(q.Body).Decode(&claim))
				if !claim.DryRun {
					claims[at] = claim
				}
				_ = cli.PrintJSON(w, admin.RecoveryPlan{GraceMS: time.Hour.Milliseconds(), MinReplicas: r.minReplicas})
			case len(claims) > 0:
				_ = cli.PrintJSON(w, fakeReplica{cluster: "next", leader: string(at)}.status(at, addresses))
			default:
				_ = cli.PrintJSON(w, r.status(at, addresses))
			}
		}))
		addresses[at] = server.Listener.Addr().String()
		defer server.Start() // once all addresses are known
		t.Cleanup(server.Close)
	}
	return addresses, func() map[rune]admin.Recovery {
		mu.Lock()
		defer mu.Unlock()
		return maps.Clone(claims)
	}
}

// runRecover runs the command at endpoints, and returns its output with each address as @LETTER.
func runRecover(addresses map[rune]string, endpoints, dead string, args ...string) (string, error) {
	for _, at := range endpoints {
		args = append(args, "--endpoints", addresses[at])
	}
	for _, at := range dead {
		args = append(args, "--dead", addresses[at])
	}
	command, out := newFleetRecover(), new(strings.Builder)
	command.SilenceUsage, command.SilenceErrors = true, true
	command.SetArgs(args)
	command.SetOut(out)
	command.SetErr(io.Discard)
	err := command.Execute()
	text := out.String()
	if err != nil {
		text += err.Error()
	}
	for at, address := range addresses {
		text = strings.ReplaceAll(text, address, "@"+string(at))
	}
	return text, err
}

func (r fakeReplica) status(at rune, addresses map[rune]string) admin.Status {
	s := admin.Status{ClusterID: r.cluster, Node: r.id, Leader: r.leader, Nodes: []admin.NodeStatus{}}
	if r.id == "" {
		s.Node = string(at)
	}
	for _, id := range r.voters {
		s.Nodes = append(s.Nodes, admin.NodeStatus{ID: string(id), Address: addresses[id], Voter: true})
	}
	if !r.manual {
		s.Fleet = &admin.FleetStatus{
			Spare: r.index == 0 || r.kept, LastTerm: api.Term(r.term), LastIndex: api.Index(r.index),
		}
	}
	for _, other := range r.listed {
		s.Fleet.Listed = append(s.Fleet.Listed, addresses[other])
	}
	return s
}

func logged(voters string, term, index int) fakeReplica {
	return fakeReplica{cluster: "x", voters: voters, listed: "abd", term: term, index: index}
}

var (
	voter = logged("abc", 1, 5)
	led   = fakeReplica{cluster: "x", leader: "c"}
)

func voterAs(id string) fakeReplica {
	r := voter
	r.id = id
	return r
}

// The command shows its plan, refuses until every silent address is named, and then tells every
// replica. A repetition changes nothing.
//
//fault:silence-counts-as-death
//fault:stranger-speaks-for-a-voter
//fault:running-quorum-is-replaced
func TestFleetRecover(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		what, endpoint string
		fleet          fakeFleet
		silent, lost   string // the lost clusters that replicas are told of
		plan           string
	}{
		{"two voters are dead", "a", fakeFleet{'a': voter}, "bcd", "x", "replica a has the best log.*for 1h0m0s"},
		{"the leader has just died", "a", fakeFleet{'a': {cluster: "x", leader: "b", listed: "ab"}}, "b", "x", "x has lost"},
		{"another fleet has a voter's address", "a", fakeFleet{'a': voter, 'c': {id: "z", cluster: "y", leader: "z"}},
			"bcd", "x", "another node has this address"},
		{"a voter has lost its disk", "a", fakeFleet{'a': voter, 'b': {cluster: "x", voters: "abc"}}, "cd", "x", "replica a"},
		{"a standby has a voter's address", "a", fakeFleet{'a': voter, 'b': voterAs("e")}, "cd", "x", "cluster x has lost"},
		{"a stale configuration", "a", fakeFleet{'a': voter, 'b': logged("bde", 1, 9)}, "de", "x", "replica b"},
		{"the term counts first", "a", fakeFleet{'a': voter, 'd': logged("abc", 2, 4)}, "bc", "x", "replica d"},
		{"a proxy next to the fleet", "p", fakeFleet{'p': voterAs("a"), 'a': voter}, "bcd", "x", "replica a"},
		{"only a memory survives", "e", fakeFleet{'d': {}, 'e': {cluster: "x", listed: "de"}}, "", "x", "values.*vanish"},
		{"a roster survives", "d", fakeFleet{'d': {listed: "de"}, 'e': {cluster: "x", voters: "a"}}, "a", "x", "vanish"},
		{"two lost clusters", "b", fakeFleet{'a': voter, 'b': {cluster: "y", listed: "ab"}}, "cd", "xy", "x has.*y has"},
		{"a new fleet waits", "a", fakeFleet{'a': {listed: "ab"}}, "b", "", "vanish"},
		{"the survivors wait", "a", fakeFleet{'a': {listed: "abc"}, 'c': {term: 1, index: 5, kept: true}}, "b", "",
			"replica c has the best log"},
		{"a voter has moved", "a", fakeFleet{'a': voter, 'd': voterAs("b")}, "bc", "", "nothing is lost"},
	} {
		t.Run(c.what, func(t *testing.T) {
			t.Parallel()
			addresses, told := c.fleet.serve(t)
			text, err := runRecover(addresses, c.endpoint, c.silent, "--dry-run")
			require.NoError(t, err)
			require.Regexp(t, "(?s)"+c.plan, text)
			require.Equal(t, len(c.silent), strings.Count(text, "does not respond"), text)
			if c.silent != "" {
				text, _ = runRecover(addresses, c.endpoint, c.silent[1:])
				require.Regexp(t, "refused.*--dead .*@"+c.silent[:1], text)
			}
			require.Empty(t, told())

			text, err = runRecover(addresses, c.endpoint, c.silent)
			require.NoError(t, err, text)
			claims := told()
			for at := range c.fleet {
				_, isTold := claims[at]
				require.Equal(t, !strings.ContainsRune(c.silent, at), isTold)
			}
			lost := ""
			for _, at := range "abcdep" {
				lost += claims[at].Lost
			}
			require.Equal(t, c.lost, lost)

			text, err = runRecover(addresses, c.endpoint, c.silent)
			require.NoError(t, err)
			require.Contains(t, text, "nothing was changed")
		})
	}
}

func TestFleetRecoverChangesNothing(t *testing.T) {
	lonely := voter
	lonely.minReplicas = 2
	for _, c := range []struct {
		what, endpoints string
		fleet           fakeFleet
		want            string
	}{
		{"another endpoint has a leader", "ae", fakeFleet{'a': voter, 'e': {cluster: "x", leader: "e"}}, "has a leader"},
		{"a leader two steps away", "e", fakeFleet{'e': {cluster: "x", listed: "a"}, 'a': voter, 'c': led}, "has a leader"},
		{"too few replicas", "a", fakeFleet{'a': lonely}, "refused: .*needs 2 replicas"},
		{"a port-forward", "p", fakeFleet{'p': voterAs("a")}, "^refused: .*port-forward"},
		{"no roster and no discovery", "a", fakeFleet{'a': {cluster: "x"}}, "^refused: .*repair discovery"},
		{"a voter denies its status", "a", fakeFleet{'a': voter, 'b': {denies: true}}, "cannot check @b"},
		{"manual membership", "a", fakeFleet{'a': {manual: true}}, "manual"},
		{"nothing runs", "a", fakeFleet{}, "@a"},
	} {
		addresses, told := c.fleet.serve(t)
		text, err := runRecover(addresses, c.endpoints, "abcde")
		assert.Regexp(t, c.want, text, c.what)
		assert.Equal(t, c.want == "has a leader", err == nil, c.what)
		assert.Empty(t, told(), c.what)
	}
}

// A leader whose voters have just died still names itself.
//
//fault:deposed-leader-counts
func TestFleetRecoverAsksForAQuorum(t *testing.T) {
	t.Parallel()
	survivor := voter
	survivor.leader, survivor.deposed = "a", true
	addresses, told := fakeFleet{'a': survivor}.serve(t)
	text, err := runRecover(addresses, "a", "")
	require.Error(t, err)
	require.Contains(t, text, "cluster x has lost quorum")
	require.NotContains(t, text, "has a leader")
	require.Empty(t, told())
}

// The wait that was printed is the one that the replicas are told.
func TestFleetRecoverPassesOnItsPlan(t *testing.T) {
	t.Parallel()
	addresses, told := fakeFleet{'a': {listed: "ab"}}.serve(t)
	text, err := runRecover(addresses, "a", "b", "--json", "--clients-stopped", "--min-token=7")
	require.NoError(t, err)
	require.JSONEq(t, `{"dry_run": false, "silent": ["@b"], "leader": "a",
		"plan": {"grace_ms": 3600000, "values": 0, "jobs": 0, "keys": 0, "holds": 0, "min_replicas": 0}}`, text)
	want := admin.Recovery{Dead: addresses['b'], MinToken: 7, ClientsStopped: true, LongestTTLMS: 3600000}
	require.Equal(t, want, told()['a'])
}

//fault:undialed-voter-counts-as-dead
func TestUndialedVoterIsNotSilent(t *testing.T) {
	addresses, _ := fakeFleet{'a': voter, 'b': voter, 'c': voter}.serve(t)
	nodes, err := operator.Open([]string{addresses['a']}, remote.Options{EndpointsOnly: true})
	require.NoError(t, err)
	defer nodes.Close()
	_, err = surveyFleet(t.Context(), nodes, nodes.Endpoints(), nil)
	require.ErrorIs(t, err, operator.ErrNotEndpoint)
}

// After a botched rotation, the voters that reject the operator's key can be a working quorum.
func TestRejectedKeyIsNoSilence(t *testing.T) {
	if !isWithheld(&url.Error{Err: &pki.Problem{Err: certs.ErrFleetKey}}) {
		t.Error("a voter with another key counts as dead")
	}
}
