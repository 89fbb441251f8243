//go:build external

package etcdclients

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// A difference allows some fields to differ from etcd's. An unset field's value is "".
type difference struct {
	paths  string // a regular expression for the end of the path
	allows func(etcd, lockd string) bool
	reason string
}

func differences() []difference {
	bothSet := func(etcd, lockd string) bool { return etcd != "" && lockd != "" }
	return []difference{
		{`\.(cluster_id|member_id|raft_term)|status\.(leader|raft\w+)|members\[\d\]\.(ID|name|\w+URLs\[0\])|login\.token`,
			bothSet, "any two clusters differ"},
		{`\.(revision|create_revision|mod_revision|rev)`, sameOrder(), "revisions have gaps, since tokens use them too"},
		{`timetolive\.TTL`, func(etcd, lockd string) bool { return number(etcd) > 0 && number(lockd) > 0 }, "time passes"},
		{`status\.(version|storageVersion)`, bothSet, "3.7 has methods that lockd lacks"},
		{`status\.dbSize\w*`, bothSet, "keys are in memory, under a lower limit"},
		{`authstatus\.authRevision`, bothSet, "there are no users or roles whose changes it would count"},
		{`replay(\.result)?\.header\.revision`, bothSet, "it is the last event's, so resuming after it skips none"},
		{`keysonly\.kvs\[0\]\.lease`, func(etcd, lockd string) bool { return etcd == "" && number(lockd) == 1 },
			"a bug in etcd: test/external/findings/etcd-keys-only-omits-lease.sh"},
	}
}

func number(value string) int64 {
	n, _ := strconv.ParseInt(strings.Trim(value, `"`), 10, 64)
	return n
}

// sameOrder returns a check that of any two revisions, the higher one in etcd is higher in lockd.
func sameOrder() func(etcd, lockd string) bool {
	type pair struct{ etcd, lockd int64 }
	var earlier []pair
	return func(etcd, lockd string) bool {
		p := pair{number(etcd), number(lockd)}
		contradicts := func(q pair) bool {
			return q.etcd < p.etcd && q.lockd >= p.lockd || q.etcd > p.etcd && q.lockd <= p.lockd
		}
		if p.etcd <= 0 || p.lockd <= 0 || slices.ContainsFunc(earlier, contradicts) {
			return false
		}
		earlier = append(earlier, p)
		return true
	}
}

// TestFields calls every supported method of etcd 3.7 and of lockd, and compares all fields of
// their responses.
func TestFields(t *testing.T) {
	for name, gateway := range map[string]bool{"gRPC": false, "gateway": true} {
		t.Run(name, func(t *testing.T) {
			succeeded := map[string]bool{}
			t.Run("open", func(t *testing.T) { compareFields(t, gateway, false, succeeded) })
			t.Run("authenticated", func(t *testing.T) { compareFields(t, gateway, true, succeeded) })
			for _, need := range access.Needs() { // a node rejects any method that is not listed there
				if method, _, _ := strings.Cut(need.Action, " "); need.Protocol == "etcd" && !succeeded[method] {
					t.Errorf("no successful response of %s was compared: add a step", method)
				}
			}
		})
	}
}

// compareFields runs all steps against new clusters, and adds to the methods that have succeeded.
func compareFields(t *testing.T, gateway, authenticated bool, succeeded map[string]bool) {
	newCaller := func(address string) *caller {
		return &caller{t: t, address: address, gateway: gateway, calls: map[string]receiver{}, seen: fields{}}
	}
	etcd, lockd := newCaller(etcdLeader(t, authenticated)), newCaller(lockdLeader(t, authenticated))
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	allowed := differences()
	for _, step := range slices.Concat(clusterSteps(), keySteps(), watchSteps(), lockSteps()) {
		want, got := etcd.run(ctx, step), lockd.run(ctx, step)
		if want[step.rpc+".error"] == "" {
			succeeded[rpcs()[step.rpc].method] = true
		}
		both := maps.Clone(want)
		maps.Copy(both, got)
		for _, path := range slices.Sorted(maps.Keys(both)) {
			explains := func(d difference) bool {
				return regexp.MustCompile("("+d.paths+")$").MatchString(path) && d.allows(want[path], got[path])
			}
			if got[path] != want[path] && !slices.ContainsFunc(allowed, explains) {
				t.Errorf("%s: etcd has (%s), lockd has (%s), after %s", path, want[path], got[path], step.requests)
			}
		}
	}
}

const rootPassword = "secret"

// etcdLeader starts a cluster and returns its leader's address. A follower's revision can lag.
func etcdLeader(t *testing.T, authenticated bool) string {
	_, leader := startEtcd(t, cached(t, "etcd", "etcd")).Roles(t)
	client := connect(t, leader.Address)
	defer client.Close()
	kit.WaitFor(t, "etcd has determined its storage version", func() bool {
		s, err := client.Status(t.Context(), leader.Address)
		return err == nil && s.StorageVersion != ""
	})
	if authenticated {
		_, err := client.UserAdd(t.Context(), "root", rootPassword)
		require.NoError(t, err)
		_, err = client.UserGrantRole(t.Context(), "root", "root")
		require.NoError(t, err)
		_, err = client.AuthEnable(t.Context())
		require.NoError(t, err)
	}
	return leader.Address
}

// lockdLeader starts a cluster and returns its leader's address.
func lockdLeader(t *testing.T, authenticated bool) string {
	var flags []string
	if authenticated {
		policy := fmt.Sprintf("identities: [{name: root, auth-tokens: [%s], "+
			"rules: [{prefix: '', rights: [acquire, release]}]}]\n"+
			"anyone: [{prefix: public, rights: [read]}]\n", access.HashAuthToken(rootPassword)) // to ask who leads
		path := filepath.Join(t.TempDir(), "policy.yaml")
		require.NoError(t, os.WriteFile(path, []byte(policy), 0o600))
		flags = []string{"--policy", path}
	}
	_, leader := servers.StartLockd(t, 3, flags...).Roles(t)
	return leader.Address
}
