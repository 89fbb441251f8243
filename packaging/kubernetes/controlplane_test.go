//go:build root && external

package kubernetes

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/lockd-io/lockd/internal/testing/require"
)

const restricted = `
metadata:
  name: lockd
  labels:
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/warn: restricted
`

const kubeconfig = `
clusters: [{name: test, cluster: {server: %q, insecure-skip-tls-verify: true}}]
users: [{name: test, user: {token: test}}]
contexts: [{name: test, context: {cluster: test, user: test, namespace: lockd}}]
current-context: test
`

// The paths of API groups in the namespace lockd.
const (
	core        = "/api/v1/namespaces/lockd/"
	apps        = "/apis/apps/v1/namespaces/lockd/"
	batch       = "/apis/batch/v1/namespaces/lockd/"
	networking  = "/apis/networking.k8s.io/v1/namespaces/lockd/"
	certManager = "/apis/cert-manager.io/v1/namespaces/lockd/"
	monitoring  = "/apis/monitoring.coreos.com/v1/namespaces/lockd/"
)

// A controlPlane is a real API server, with the controllers that create and delete pods.
type controlPlane struct {
	*apiServer
	t          *testing.T
	kubeconfig string
}

func startControlPlane(t *testing.T) *controlPlane {
	c := &controlPlane{apiServer: startAPIServer(t), t: t, kubeconfig: filepath.Join(t.TempDir(), "kubeconfig")}
	require.NoError(t, os.WriteFile(c.kubeconfig, fmt.Appendf(nil, kubeconfig, c.url), 0o600))
	c.must(http.MethodPost, "/api/v1/namespaces", restricted)
	background(t, "kube-controller-manager", "--kubeconfig", c.kubeconfig, "--leader-elect=false", "--secure-port=0",
		"--controllers=statefulset,job,serviceaccount,garbagecollector")
	return c
}

// addDefinitions installs the CRDs of cert-manager and the Prometheus operator, from their modules.
func (c *controlPlane) addDefinitions() {
	for module, pattern := range map[string]string{
		"github.com/cert-manager/cert-manager@v1.21.3":               "deploy/crds/cert-manager.io_*.yaml",
		"github.com/prometheus-operator/prometheus-operator@v0.93.0": "example/prometheus-operator-crd/*podmonitors.yaml",
	} {
		download := exec.Command("go", "mod", "download", "-json", module)
		download.Dir = c.t.TempDir() // so that no go.sum changes
		out, err := download.Output()
		require.NoError(c.t, err, string(out))
		var source struct{ Dir string }
		require.NoError(c.t, json.Unmarshal(out, &source))
		definitions, err := filepath.Glob(filepath.Join(source.Dir, pattern))
		require.NoError(c.t, err)
		for _, path := range definitions {
			_, _, err := c.do(http.MethodPost, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
				string(file(c.t, path)))
			require.NoError(c.t, err)
		}
	}
	require.Eventually(c.t, "Helm discovers the definitions", func() bool {
		_, err := c.tryHelm(install + " --dry-run=server")
		return err == nil
	})
}

// must sends YAML, or an object. A warning fails the test too.
func (c *controlPlane) must(method, path string, object any) {
	c.t.Helper()
	text, is := object.(string)
	if !is {
		encoded, err := json.Marshal(object)
		require.NoError(c.t, err)
		text = string(encoded)
	}
	if problem := c.send(method, path, text); problem != "" {
		c.t.Fatalf("%s %s: got %s; want none", method, path, problem)
	}
}

// create creates the object in a manifest.
func (c *controlPlane) create(manifest []byte) {
	c.t.Helper()
	var kind metav1.TypeMeta
	require.NoError(c.t, yaml.Unmarshal(manifest, &kind))
	group := "/apis/" + kind.APIVersion + "/namespaces/lockd/"
	if kind.APIVersion == "v1" {
		group = core
	}
	plural := strings.Replace(strings.ToLower(kind.Kind)+"s", "policys", "policies", 1)
	c.must(http.MethodPost, group+plural+"?fieldValidation=Strict", string(manifest))
}

// get reads an object, which must exist.
func get[T any](c *controlPlane, path string) (object T) {
	c.t.Helper()
	body, _, err := c.do(http.MethodGet, path, "")
	require.NoError(c.t, err)
	require.NoError(c.t, json.Unmarshal(body, &object))
	return object
}

func list[T any](c *controlPlane, path string) []T {
	c.t.Helper()
	return get[struct{ Items []T }](c, path).Items
}

func (c *controlPlane) tryHelm(args string) (string, error) {
	out, err := exec.Command("helm", append(strings.Fields(args), "--kubeconfig", c.kubeconfig)...).CombinedOutput()
	return string(out), err
}

// helm runs a command that must succeed without a warning, such as one of Pod Security.
func (c *controlPlane) helm(args string) string {
	c.t.Helper()
	out, err := c.tryHelm(args)
	if err != nil || strings.Contains(strings.ToLower(out), "warn") {
		c.t.Fatalf("helm %s: %v\n%s", args, err, out)
	}
	return out
}
