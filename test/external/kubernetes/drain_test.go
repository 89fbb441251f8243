//go:build root && external && long

package kubernetes

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// drain evicts every pod as soon as the budget allows. kubectl drain would also cordon the only
// node. Three ready replicas must not depend on a single voter.
func (t *trial) drain() {
	old := names(pods(t.T))
	var last string
	await(t.T, func(pods []pod) error {
		voters := votersOf(pods)
		ready := slices.DeleteFunc(slices.Clone(pods), func(p pod) bool { return !p.isReady() })
		if now := fmt.Sprintf("%d pods are ready, and the voters are %v", len(ready), voters); now != last {
			t.Log(time.Now().UTC().Format(time.TimeOnly), now)
			last = now
		}
		if len(ready) == 3 && len(voters) == 1 {
			t.Errorf("%s; want more voters", last)
		}
		remaining := slices.DeleteFunc(pods, func(p pod) bool { return !slices.Contains(old, p.Metadata.Name) })
		if i := slices.IndexFunc(remaining, pod.isRunning); i >= 0 && len(ready) == 3 {
			t.tryToEvict(remaining[i].Metadata.Name)
		}
		if len(remaining) > 0 || len(voters) != 3 {
			return fmt.Errorf("the old pods %v remain; %s", names(remaining), last)
		}
		return nil
	})
}

// tryToEvict evicts a pod, unless the budget forbids that.
func (t *trial) tryToEvict(name string) {
	const eviction = `{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`
	cmd := exec.Command("kubectl", "create", "--raw=/api/v1/namespaces/default/pods/"+name+"/eviction", "-f", "-")
	cmd.Stdin = strings.NewReader(fmt.Sprintf(eviction, name))
	if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), "disruption budget") {
		require.NoError(t, err, string(out))
		t.Log(time.Now().UTC().Format(time.TimeOnly), "evicted", name)
	}
}

// votersOf returns the pods that vote according to the leader, or none without a leader.
func votersOf(pods []pod) (voters []string) {
	for _, p := range pods {
		if status, err := p.status(); err == nil && status.Leader == status.Node {
			for _, n := range status.Nodes {
				if n.Voter {
					voters = append(voters, podOf(n.ID))
				}
			}
			break
		}
	}
	return voters
}
