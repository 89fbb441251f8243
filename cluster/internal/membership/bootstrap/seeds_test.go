package bootstrap

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/dnscache"
)

// The proposer has waited long enough, but another initial member might have only just started.
func TestYoungNodeNeitherBootstrapsNorPromises(t *testing.T) {
	for _, awaitBackup := range []bool{false, true} {
		for now, isOld := range map[time.Duration]bool{time.Minute - 1: false, time.Minute: true} {
			f := testFormation("n1", "n1")
			f.firstWait, f.awaitBackup = time.Minute, awaitBackup
			f.observe(now, testReport("n4", "n1"))
			f.observe(now, testReport("n5", "n1"))
			next, _ := f.step(now)
			require.Equal(t, isOld || awaitBackup, next.Cluster.Known())
			_, refusal := f.promise(now, testReport("n0", "n0"))
			require.Equal(t, isOld || awaitBackup, refusal == "", refusal)
		}
	}
}

// n1 has lost its disk, and has the promises of the new nodes n4 and n5.
//
//fault:silent-seed-ignored
func TestSilentSeedPreventsBootstrap(t *testing.T) {
	n1, n4 := testRef("n1"), testRef("n4")
	silent := seedState{asked: true, size: 1, silent: 1}
	name := func(silent int, responding ...member.Ref) map[string]seedState {
		return map[string]seedState{"lockd:1": {asked: true, size: 3, silent: silent, nodes: responding}}
	}
	for what, c := range map[string]struct {
		seeds              map[string]seedState
		awaitBackup, forms bool
	}{
		"two are silent":           {seeds: map[string]seedState{"n2:1": silent, "n3:1": silent}},
		"two were not asked yet":   {seeds: map[string]seedState{"n2:1": {}, "n3:1": {}}},
		"a name was not asked yet": {seeds: map[string]seedState{"lockd:1": {}}},
		"all behind a name":        {seeds: name(3)},
		"two behind a name":        {seeds: name(2, n1)},
		"two with IPv6 too":        {seeds: name(4, n1, n1)},
		"one behind a name":        {seeds: name(1, n1, n4)},
		"only IPv6 is silent":      {seeds: name(3, n1, n4, testRef("n5")), forms: true},
		"it has called this node":  {seeds: map[string]seedState{testAddress("n4"): silent}, forms: true},
		"only its own is silent":   {seeds: map[string]seedState{testAddress("n1"): silent}, forms: true},
		"one is silent":            {seeds: map[string]seedState{"n2:1": silent}},
		"the cluster is lost":      {seeds: name(2, n1), awaitBackup: true, forms: true},
	} {
		f, tested := testFormation("n1", "n1"), slices.Collect(maps.Keys(c.seeds))
		maps.Copy(f.seeds, c.seeds)
		f.join, f.awaitBackup = append(f.join, tested...), c.awaitBackup
		f.observe(0, testReport("n4", "n1"))
		f.observe(0, testReport("n5", "n1"))
		next, _ := f.step(0)
		require.Equal(t, c.forms, next.Cluster.Known(), what)
		_, refusal := f.promise(0, testReport("n0", "n0")) // whose own seeds might all respond
		require.Equal(t, c.forms, refusal == "", what)
		if !c.forms {
			require.Contains(t, f.waitingFor(0), "a response from "+strings.Join(tested, ", ")+": ", what)
		}
	}
}

// n1 has lost its disk, and two new nodes have found it.
//
//fault:short-join-bootstraps
func TestShortJoinPreventsBootstrap(t *testing.T) {
	for what, c := range map[string]struct {
		join               map[string][]string // the nodes that respond at each address
		awaitBackup, forms bool
	}{
		"no address":             {},
		"only itself":            {join: map[string][]string{"a:1": {"n1"}}},
		"one other":              {join: map[string][]string{"a:1": {"n1"}, "b:1": {"n4"}}},
		"one other by two names": {join: map[string][]string{"a:1": {"n4"}, "b:1": {"n4"}}},
		"both others":            {join: map[string][]string{"a:1": {"n4"}, "b:1": {"n5"}}, forms: true},
		"a name for all":         {join: map[string][]string{"a:1": {"n1", "n4", "n5"}}, forms: true},
		"one of them has called": {join: map[string][]string{"a:1": {"n4"}, testAddress("n5"): nil}, forms: true},
		"the cluster is lost":    {awaitBackup: true, forms: true},
	} {
		f := testFormation("n1", "n1")
		f.join, f.awaitBackup = slices.Collect(maps.Keys(c.join)), c.awaitBackup
		for address, ids := range c.join {
			var seed seedState
			for _, id := range ids {
				seed.nodes = append(seed.nodes, testRef(id))
			}
			f.recordSeed(address, seed)
		}
		f.observe(0, testReport("n4", "n1"))
		f.observe(0, testReport("n5", "n1"))
		next, _ := f.step(0)
		require.Equal(t, c.forms, next.Cluster.Known(), what)
		_, refusal := f.promise(0, testReport("n0", "n0"))
		require.Equal(t, c.forms, refusal == "", what)
		require.Equal(t, !c.forms, strings.Contains(f.waitingFor(0), "list every member in join"), what)
	}
}

func TestFirstNodeNamesAllSilentSeeds(t *testing.T) {
	f := testFormation("n1", "")
	f.join = []string{testAddress("n1"), "b:1", "c:1"}
	require.Regexp(t, "^found 1 of 3 .* waits for a response from b:1, c:1: ", f.waitingFor(0))
}

func TestSeedProblem(t *testing.T) { synctest.Test(t, testSeedProblem) }

func testSeedProblem(t *testing.T) {
	var voters []member.Member
	var all []string
	for i := 1; i <= 3; i++ {
		var m member.Member
		m.ID, m.Address = fmt.Sprint("n", i), fmt.Sprintf("127.0.0.%d:7600", i)
		voters, all = append(voters, m), append(all, m.Address)
	}
	names := dnscache.New(func(_ context.Context, host string) ([]string, error) {
		time.Sleep(5 * time.Second)
		return []string{"127.0.0." + host[1:]}, nil
	})
	defer names.Close()
	problem := func(o Options) string {
		o.ID = "n1"
		o.Peers = &peers.Peers{Options: peers.Options{Names: names}}
		return (&Driver{Options: o}).SeedProblem(voters)
	}
	require.Empty(t, problem(Options{Expect: 3, Seeds: all}))
	require.Empty(t, problem(Options{Seeds: all[:1]}), "it cannot bootstrap")
	require.Contains(t, problem(Options{Expect: 3, Seeds: all, Alone: true}), "bootstrap-alone")
	require.Empty(t, problem(Options{Expect: 5, Seeds: all}), "it waits for both other voters")

	named := Options{Expect: 3, Seeds: []string{"n1:7600", "n2:7600"}}
	require.Empty(t, problem(named), "it has judged without an answer, or waited for one")
	time.Sleep(6 * time.Second)
	require.Contains(t, problem(named), "no entry of its own for 127.0.0.3:7600")
	time.Sleep(5 * time.Second) // for the last lookups
}
