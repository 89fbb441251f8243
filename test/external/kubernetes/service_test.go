//go:build root && external && long

package kubernetes

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit"
)

const (
	manifest   = "../../../examples/fleet/kubernetes.yaml"
	deployment = "deployment/billing"
	// stuckAfter is when a wait fails. It allows for a whole rollout, and the DNS cache.
	stuckAfter = 5 * time.Minute
)

// A service is the example's Deployment, its clients and its logs.
type service struct {
	prices, invoices route
	logs             *containerLogs
}

// startService deploys the release without lockd, and sends requests until the test ends.
func startService(t *testing.T) *service {
	importBusybox(t)
	programs := map[string][]byte{"fleet": build(t, "../../../examples/fleet"), "release": build(t, "./testdata/release")}
	importImages(t, programs, map[string]image{
		"example.com/billing:1": {Entrypoint: []string{"/fleet", "-public"}},
		"localhost/plain:1":     {Entrypoint: []string{"/release", "plain"}},
		"localhost/crash:0s":    {Entrypoint: []string{"/release", "crash", "0s", "/fleet", "-public"}},
		"localhost/crash:2.5s":  {Entrypoint: []string{"/release", "crash", "2.5s", "/fleet", "-public"}},
		"localhost/crash:20s":   {Entrypoint: []string{"/release", "crash", "20s", "/fleet", "-public"}},
		"localhost/fragile:1":   {Entrypoint: []string{"/release", "fragile", "/fleet", "-public"}},
	})
	importLockd(t, build(t, "../../../cmd/lockd"), "registry.example.com/lockd:VERSION")
	for _, name := range []string{"billing-lockd", "wrong"} {
		kubectl(t, "create", "secret", "generic", name, "--from-literal=key="+rand.Text()+rand.Text())
	}
	kubectl(t, "apply", "-f", "testdata/before.yaml")
	kubectl(t, "rollout", "status", deployment, fmt.Sprint("--timeout=", stuckAfter))
	kubectl(t, "label", "namespace/default", "pod-security.kubernetes.io/enforce=restricted")
	url := "http://" + string(kubectl(t, "get", "service/billing", "-o=jsonpath={.spec.clusterIP}"))
	kit.WaitFor(t, "the Service responds", func() bool {
		_, err := request(http.MethodGet, url+"/prices", time.Second)
		return err == nil
	})

	s := &service{logs: collectLogs(t, "billing")}
	ctx, cancel := context.WithCancel(t.Context())
	var tasks sync.WaitGroup
	tasks.Go(func() { s.prices.load(ctx, http.MethodGet, url+"/prices", 100*time.Millisecond) })
	// Two clients want the same invoice at the same moments, so they contend for its lock.
	for range 2 {
		tasks.Go(func() { s.invoices.load(ctx, http.MethodPost, url+"/invoices/17", 200*time.Millisecond) })
	}
	t.Cleanup(func() {
		cancel()
		tasks.Wait()
	})
	return s
}

// A pod has the fields of Kubernetes' type that the test reads.
type pod struct {
	Metadata struct {
		Name              string
		DeletionTimestamp string
	}
	Status struct {
		PodIP             string
		ContainerStatuses []struct {
			Ready, Started bool
			RestartCount   int
			ContainerID    string
		}
	}
}

func pods(t *testing.T) []pod {
	t.Helper()
	var list struct{ Items []pod }
	require.NoError(t, json.Unmarshal(kubectl(t, "get", "pods", "-o=json"), &list))
	return list.Items
}

func (p pod) isTerminating() bool { return p.Metadata.DeletionTimestamp != "" }
func (p pod) isRunning() bool {
	return len(p.Status.ContainerStatuses) > 0 && p.Status.ContainerStatuses[0].Started && !p.isTerminating()
}

func (p pod) isReady() bool { return p.isRunning() && p.Status.ContainerStatuses[0].Ready }

func (p pod) hasRestarted() bool {
	return len(p.Status.ContainerStatuses) > 0 && p.Status.ContainerStatuses[0].RestartCount > 0
}

func (p pod) url() string { return "http://" + p.Status.PodIP + ":8080" }

func (p pod) status() (status admin.Status, err error) {
	body, err := request(http.MethodGet, p.url()+"/debug/lockd/v1/status", 5*time.Second)
	if err != nil {
		return status, err
	}
	err = json.Unmarshal(body, &status)
	return status, err
}

func names(pods []pod) (names []string) {
	for _, p := range pods {
		names = append(names, p.Metadata.Name)
	}
	return names
}

// await polls the pods until obstacle returns nil.
func await(t *testing.T, obstacle func([]pod) error) {
	t.Helper()
	for began := time.Now(); ; time.Sleep(time.Second) {
		err := obstacle(pods(t))
		if err == nil {
			return
		}
		if time.Since(began) > stuckAfter {
			t.Fatalf("stuck for %v: %v\n%s", stuckAfter, err, kubectl(t, "get", "pods", "-o=wide"))
		}
	}
}

// awaitPod waits until any pod meets a condition.
func awaitPod(t *testing.T, what string, met func(pod) bool) {
	t.Helper()
	await(t, func(pods []pod) error {
		if !slices.ContainsFunc(pods, met) {
			return fmt.Errorf("no pod %s", what)
		}
		return nil
	})
}

// awaitNewPod waits until a pod with another name is running.
func awaitNewPod(t *testing.T, old []string) {
	t.Helper()
	awaitPod(t, "is new", func(p pod) bool { return p.isRunning() && !slices.Contains(old, p.Metadata.Name) })
}

// settle waits until the rollout is complete, every pod is granted a lock, and the fleet has all
// the voters that its size allows. It returns the leader's status.
func settle(t *testing.T) (leader admin.Status) {
	t.Helper()
	kubectl(t, "rollout", "status", deployment, fmt.Sprint("--timeout=", stuckAfter))
	return awaitGrants(t)
}

// awaitGrants is settle without the wait for a rollout.
func awaitGrants(t *testing.T) (leader admin.Status) {
	t.Helper()
	await(t, func(pods []pod) error {
		leader = admin.Status{}
		for _, p := range pods {
			if !p.isReady() {
				return fmt.Errorf("pod %s is not ready, or is terminating", p.Metadata.Name)
			}
			status, err := p.status()
			if err == nil {
				_, err = request(http.MethodPost, p.url()+"/invoices/17", 10*time.Second)
			}
			if err != nil {
				return fmt.Errorf("pod %s: %w; its status is %q", p.Metadata.Name, err, status.Waiting)
			}
			if status.Leader == status.Node {
				leader = status
			}
		}
		if leader.Fleet == nil || len(pods) >= 3 && leader.Fleet.Tolerates != 1 {
			return fmt.Errorf("the leader's status is %+v; want three sound voters", leader)
		}
		return nil
	})
	return leader
}

// podOf returns the name of the pod that runs a node with the default ID.
func podOf(id string) string { return id[:strings.LastIndex(id, "-")] }
