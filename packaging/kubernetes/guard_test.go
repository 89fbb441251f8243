//go:build root && external

package kubernetes

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

const (
	podsPath   = "/api/v1/namespaces/billing/pods/"
	eventsPath = "/api/v1/namespaces/billing/events"
	stopAnyway = `{"metadata": {"annotations": {"lockd.io/stop-anyway": "true"}}}`
)

// The real StatefulSet controller replaces the pods. No container runs: the test says which pods
// are ready.
func TestRolloutKeepsTheQuorum(t *testing.T) {
	api := startAPIServer(t)
	r := &release{T: t, api: api, config: api.prepare(t)}
	background(t, "kube-controller-manager", "--kubeconfig", r.config, "--leader-elect=false", "--secure-port", "0",
		"--controllers", "statefulset,garbagecollector")

	t.Log("Helm refuses the upgrade that adds the guard")
	r.mustHelm("install", "lockd", chart, "--set", "image.tag=v1,quorumGuard=false")
	r.start("v1", 1, 2)
	require.ErrorContains(t, r.upgrade("v2"), "lockd-0 is not ready, so stopping lockd-2")
	r.start("v1", 0)

	t.Log("a bad image is repaired")
	require.NoError(t, r.upgrade("bad"))
	r.awaitImage(2, "bad")
	r.awaitRefusal(0, "lockd-2 is not ready")
	require.NoError(t, r.upgrade("v2"))
	r.start("v2", 2, 1, 0)

	t.Log("a rollout waits for a pod that is down, which can get the new template first")
	r.setReady(0, corev1.ConditionFalse)
	r.awaitRefusal(2, "lockd-0 is not ready")
	require.NoError(t, r.upgrade("v3"))
	r.await("the controller is refused", func() bool {
		events, _, err := api.do(http.MethodGet, eventsPath, "")
		return err == nil && strings.Contains(string(events), "lockd-0 is not ready, so stopping lockd-2")
	})
	require.True(t, r.hasImage(2, "v2"), "a second pod was stopped")
	require.Empty(t, api.send(http.MethodDelete, podsPath+"lockd-0", ""))
	r.start("v3", 0, 2, 1)

	t.Log("an annotation overrides the guard")
	r.setReady(0, corev1.ConditionFalse)
	r.awaitRefusal(1, "lockd-0 is not ready")
	require.Empty(t, api.send(http.MethodPatch, podsPath+"lockd-1", stopAnyway))
	require.Empty(t, api.send(http.MethodDelete, podsPath+"lockd-1?dryRun=All", ""))

	t.Log("all pods stop, and the guard works again after they have restarted")
	r.mustHelm("uninstall", "lockd")
	r.await("the pods are gone", func() bool {
		return !slices.ContainsFunc([]int{0, 1, 2}, func(n int) bool { return r.hasImage(n, "v3") })
	})
	r.mustHelm("install", "lockd", chart, "--set", "image.tag=v4")
	r.start("v4", 0, 2)
	r.awaitRefusal(0, "lockd-1 is not ready")
}

// A release is the chart on an API server.
type release struct {
	*testing.T
	api    *apiServer
	config string
}

func (r *release) helm(args ...string) error {
	if out, err := exec.Command("helm", append(args, "--kubeconfig", r.config)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func (r *release) mustHelm(args ...string) {
	r.Helper()
	require.NoError(r, r.helm(args...))
}

func (r *release) upgrade(tag string) error {
	return r.helm("upgrade", "lockd", chart, "--reset-values", "--set", "image.tag="+tag)
}

// await allows for the controllers' backoff.
func (r *release) await(what string, done func() bool) {
	r.Helper()
	require.Eventually(r, done, 5*time.Minute, 100*time.Millisecond, what)
}

func (r *release) hasImage(n int, tag string) bool {
	var pod corev1.Pod
	text, _, err := r.api.do(http.MethodGet, fmt.Sprint(podsPath, "lockd-", n), "")
	return err == nil && json.Unmarshal(text, &pod) == nil && strings.HasSuffix(pod.Spec.Containers[0].Image, ":"+tag)
}

func (r *release) awaitImage(n int, tag string) {
	r.Helper()
	r.await(fmt.Sprintf("lockd-%d has the image %s", n, tag), func() bool { return r.hasImage(n, tag) })
}

// start makes each pod ready in turn, once it has an image.
func (r *release) start(tag string, ordinals ...int) {
	r.Helper()
	for _, n := range ordinals {
		r.awaitImage(n, tag)
		r.setReady(n, corev1.ConditionTrue)
	}
}

func (r *release) setReady(n int, ready corev1.ConditionStatus) {
	r.Helper()
	status := fmt.Sprintf(`{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": %q}]}}`, ready)
	require.Empty(r, r.api.send(http.MethodPatch, fmt.Sprint(podsPath, "lockd-", n, "/status"), status))
}

// awaitRefusal returns once the API server would refuse to delete a pod.
func (r *release) awaitRefusal(n int, why string) {
	r.Helper()
	r.await(fmt.Sprintf("lockd-%d is kept because %s", n, why), func() bool {
		return strings.Contains(r.api.send(http.MethodDelete, fmt.Sprint(podsPath, "lockd-", n, "?dryRun=All"), ""), why)
	})
}
