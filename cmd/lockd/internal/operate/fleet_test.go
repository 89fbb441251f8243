package operate

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/operator"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/jsondoc"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// A fakeReplica describes a status. IDs and addresses are letters, and a member's are the same.
type fakeReplica struct {
	id              string // if it differs from the address
	cluster, leader string
	voters, listed  string
	term, index     int  // 0 without a log
	kept            bool // the log is an earlier cluster's
	manual, denies  bool
}

type fakeFleet map[rune]fakeReplica

// serve returns the real addresses, and a channel of the addresses at which a loss is declared.
func (f fakeFleet) serve(t *testing.T) (map[rune]string, chan rune) {
	addresses, declared := make(map[rune]string), make(chan rune, len(f))
	for _, at := range "abcdep" {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			switch r, running := f[at]; {
			case !running:
				panic(http.ErrAbortHandler)
			case r.denies:
				http.Error(w, `{"code":"forbidden"}`, http.StatusForbidden)
			case q.Method == http.MethodPost:
				declared <- at
				_ = cli.PrintJSON(w, jsondoc.Lost{Cluster: q.Header.Get("Lockd-Cluster")})
			default:
				_ = cli.PrintJSON(w, r.status(at, addresses))
			}
		}))
		addresses[at] = server.Listener.Addr().String()
		defer server.Start() // once all addresses are known
		t.Cleanup(server.Close)
	}
	return addresses, declared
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

// The command recovers only if it has reached the fleet, and no replica contradicts the loss.
func TestFleetRecover(t *testing.T) {
	logged := func(voters string, term, index int) fakeReplica {
		return fakeReplica{cluster: "x", voters: voters, listed: "abd", term: term, index: index}
	}
	voter, led := logged("abc", 1, 5), fakeReplica{cluster: "x", leader: "c"}
	as := func(id string) fakeReplica {
		r := voter
		r.id = id
		return r
	}
	for _, c := range []struct {
		what, endpoints string
		fleet           fakeFleet
		declared, want  string
	}{
		{"two voters are dead", "a", fakeFleet{'a': voter}, "a", "voter b .*voter c .*replica a .*term 1, index 5"},
		{"a listed address is silent", "a", fakeFleet{'a': voter, 'b': {}}, "a", "^discovery lists @d,[^@]*voter b"},
		{"a voter has lost its disk", "a", fakeFleet{'a': voter, 'b': {cluster: "x", voters: "abc"}}, "a", "voter b"},
		{"a standby has a voter's address", "a", fakeFleet{'a': voter, 'b': as("e")}, "a", "voter b"},
		{"a stale configuration", "a", fakeFleet{'a': voter, 'b': logged("bde", 1, 9)}, "b", "voter d .*voter e"},
		{"the term counts first", "a", fakeFleet{'a': voter, 'd': logged("abc", 2, 4)}, "d", "term 2, index 4"},
		{"a proxy next to the fleet", "p", fakeFleet{'p': as("a"), 'a': voter}, "a", "voter b"},
		{"only a memory survives", "d", fakeFleet{'d': {listed: "de"}, 'e': {cluster: "x"}}, "e",
			"knows the voters.*has a log: stored values and manual holds vanish"},
		{"a roster survives", "d", fakeFleet{'d': {cluster: "x", listed: "de"}, 'e': {cluster: "x", voters: "a"}}, "e",
			"voter a .*vanish"},
		{"an earlier log survives", "d", fakeFleet{'d': {cluster: "x", listed: "de"}, 'e': {term: 9, index: 9, kept: true}},
			"d", "e has an earlier one's"},
		{"two lost clusters", "a", fakeFleet{'a': voter, 'b': {cluster: "y", term: 1, index: 1}}, "a", "cluster, y"},
		{"a dead host stays listed", "a", fakeFleet{'a': voter}, "a", "run this command again"},
		{"a new fleet waits", "a", fakeFleet{'a': {listed: "ab"}}, "a", "lists @b.*vanish"},
		{"the survivors wait", "a", fakeFleet{'a': {listed: "abc"}, 'c': {term: 1, index: 5, kept: true}}, "c",
			"lists @b.*replica c .*best log"},

		{"an election is due", "a", fakeFleet{'a': voter, 'b': logged("abc", 1, 9)}, "", "2 of 3 voters are running"},
		{"a voter has moved", "a", fakeFleet{'a': voter, 'd': as("b")}, "", "lists @b.*2 of 3 voters are running"},
		{"another endpoint has a leader", "ae", fakeFleet{'a': voter, 'e': led}, "", "has a quorum"},
		{"a leader two steps away", "e", fakeFleet{'e': {cluster: "x", listed: "a"}, 'a': voter, 'c': led}, "",
			"has a quorum"},
		{"a port-forward", "p", fakeFleet{'p': as("a")}, "", "^refused: could check nothing.*port-forward"},
		{"no roster and no discovery", "a", fakeFleet{'a': {cluster: "x"}}, "", "could check nothing.*repair discovery"},
		{"no cluster, and no silence", "a", fakeFleet{'a': {listed: "ab"}, 'b': {}}, "", "knows of a cluster"},
		{"no cluster, through a port-forward", "p", fakeFleet{'p': {listed: "ab"}}, "", "could check nothing"},
		{"no cluster, next to a leader", "a", fakeFleet{'a': {listed: "abc"}, 'c': led}, "", "has a quorum"},
		{"a voter denies its status", "a", fakeFleet{'a': voter, 'b': {denies: true}}, "", "cannot check @b"},
		{"manual membership", "a", fakeFleet{'a': {manual: true}}, "", "manual"},
		{"nothing runs", "a", fakeFleet{}, "", "@a"},
	} {
		t.Run(c.what, func(t *testing.T) {
			addresses, declared := c.fleet.serve(t)
			for _, dryRun := range []bool{true, false} {
				args := []string{fmt.Sprint("--dry-run=", dryRun)}
				for _, at := range c.endpoints {
					args = append(args, "--endpoints", addresses[at])
				}
				command, out := newFleetRecover(), new(strings.Builder)
				command.SilenceUsage, command.SilenceErrors = true, true
				command.SetArgs(args)
				command.SetOut(out)
				err := command.Execute()
				text := fmt.Sprint(out.String(), err)
				for at, address := range addresses {
					text = strings.ReplaceAll(text, address, "@"+string(at))
				}
				got, want, pattern := "", "", "(?s)"+c.want
				for len(declared) > 0 {
					got += string(<-declared)
				}
				if !dryRun && c.declared != "" {
					outcome := map[string]string{"x": "cluster x lost", "": "the silent addresses dead"}
					want, pattern = c.declared, pattern+".*declared "+outcome[c.fleet[rune(c.declared[0])].cluster]
				}
				if got != want || (err != nil) != (c.declared == "") || !regexp.MustCompile(pattern).MatchString(text) {
					t.Errorf("%s: declared at %q, want at %q and %s:\n%s", args[0], got, want, pattern, text)
				}
			}
		})
	}
}

//fault:undialed-voter-counts-as-dead
func TestUndialedVoterIsNotSilent(t *testing.T) {
	voter := fakeReplica{cluster: "c1", voters: "abc", term: 1, index: 1}
	addresses, _ := fakeFleet{'a': voter, 'b': voter, 'c': voter}.serve(t)
	nodes, err := operator.Open([]string{addresses['a']}, remote.Options{EndpointsOnly: true})
	require.NoError(t, err)
	defer nodes.Close()
	_, err = surveyFleet(t.Context(), nodes)
	require.ErrorIs(t, err, operator.ErrNotEndpoint)
}

// After a botched rotation, the voters that reject the operator's key can be a working quorum.
func TestRejectedKeyIsNoSilence(t *testing.T) {
	if !isWithheld(&url.Error{Err: &pki.Problem{Err: certs.ErrFleetKey}}) {
		t.Error("a voter with another key counts as dead")
	}
}
