//go:build root && external && long

package kubernetes

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestVolumes deploys examples/fleet with volumes. Its cluster outlives all its pods.
func TestVolumes(t *testing.T) {
	o := newOperator(t)
	importImages(t, map[string][]byte{"fleet": build(t, "../../../examples/fleet")},
		map[string]image{"example.com/billing:1": {Entrypoint: []string{"/fleet", "-public"}}})
	logs := collectLogs(t, "billing")
	started := fmt.Sprint("kubectl rollout status statefulset/billing --timeout=", stuckAfter)

	o.timed("the first deployment", o.deployment("../../../examples/fleet/kubernetes-volumes.yaml")+started)
	first := awaitGrants(t)
	for _, l := range logs.read(t) {
		if l.isAlert() {
			t.Errorf("got %v; want no warning and no error", l)
		}
	}
	o.timed("a full restart", stopAll("billing")+"kubectl scale statefulset/billing --replicas=3\n"+started)
	require.Equal(t, first.ClusterID, awaitGrants(t).ClusterID, "the cluster has not survived")
}

// deployment returns the commands in the comment that begins a manifest, and one that applies it.
func (o *operator) deployment(manifest string) (script string) {
	text := readFile(o.T, manifest)
	for _, m := range regexp.MustCompile(`(?m)^#   (.*\n)`).FindAllSubmatch(text, -1) {
		script += strings.ReplaceAll(string(m[1]), ".default", ".lockd") // the operator's namespace
	}
	require.NoError(o, os.WriteFile(o.dir+"/manifest.yaml", text, 0o600))
	return script + "kubectl apply -f manifest.yaml\n"
}

// stopAll returns commands that stop all replicas of a StatefulSet.
func stopAll(name string) string {
	return fmt.Sprintf(`kubectl scale statefulset/%[1]s --replicas=0
kubectl wait --for=delete pod -l app=%[1]s --timeout=2m
`, name)
}
