//go:build root && external

package kubernetes

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

const dryRun = "?fieldValidation=Strict&dryRun=All"

const namespace = `
apiVersion: v1
kind: Namespace
metadata:
  name: billing
  labels:
    pod-security.kubernetes.io/warn: restricted
`

// A real API server accepts the examples' manifests, and finds them within the restricted Pod
// Security profile. No pod runs. It needs etcd and kube-apiserver in PATH: see .ci/deps.
func TestExamplesOnAnAPIServer(t *testing.T) {
	api := startAPIServer(t)
	if problem := api.send(http.MethodPost, "/api/v1/namespaces", namespace); problem != "" {
		t.Fatalf("got %v; want none", problem)
	}
	paths := map[string]string{
		"Service":             "/api/v1/namespaces/billing/services",
		"PodDisruptionBudget": "/apis/policy/v1/namespaces/billing/poddisruptionbudgets",
		"Deployment":          "/apis/apps/v1/namespaces/billing/deployments",
		"StatefulSet":         "/apis/apps/v1/namespaces/billing/statefulsets",
	}
	for _, example := range []string{fleetExample, volumesExample, farmExample} {
		for _, object := range objectsOf(t, example) {
			kind := decode(t, []byte(object)).GetObjectKind().GroupVersionKind().Kind
			require.Contains(t, paths, kind)
			if problem := api.send(http.MethodPost, paths[kind]+dryRun, object); problem != "" {
				t.Errorf("%s: got %v; want none", example, problem)
			}
			if kind != "Deployment" && kind != "StatefulSet" {
				continue
			}
			privileged := strings.Replace(object, "runAsNonRoot: true", "runAsNonRoot: false", 1)
			problem := api.send(http.MethodPost, paths[kind]+dryRun, privileged)
			if !strings.Contains(problem, "PodSecurity") {
				t.Errorf("%s: the profile is not checked: %q", example, problem)
			}
		}
	}
}

const kubeconfig = `
clusters: [{name: test, cluster: {server: %q, insecure-skip-tls-verify: true}}]
users: [{name: test, user: {token: test}}]
contexts: [{name: test, context: {cluster: test, user: test, namespace: billing}}]
current-context: test
`

// With the CRDs of cert-manager and the Prometheus operator, it also accepts the chart with every
// value changed, without a warning.
func TestChartOnAnAPIServer(t *testing.T) {
	api := startAPIServer(t)
	config := api.prepare(t)
	api.define(t, "github.com/cert-manager/cert-manager@v1.21.3", "deploy/crds/cert-manager.io_*.yaml")
	for _, kind := range []string{"podmonitors", "prometheusrules"} {
		api.define(t, "github.com/prometheus-operator/prometheus-operator@v0.93.0",
			"example/prometheus-operator-crd/*"+kind+".yaml")
	}
	install := func(flags ...string) ([]byte, error) {
		args := []string{"install", "lockd", chart, "-f", everything, "--kubeconfig", config}
		return exec.Command("helm", append(args, flags...)...).CombinedOutput()
	}
	kit.WaitFor(t, "Helm discovers the definitions", func() bool {
		_, err := install("--dry-run=server")
		return err == nil
	})
	if out, err := install(); err != nil || strings.Contains(strings.ToLower(string(out)), "warn") {
		t.Errorf("got %v\n%s\nwant no error and no warning", err, out)
	}
}

// prepare creates the namespace, and returns a kubeconfig file for it.
func (a *apiServer) prepare(t *testing.T) (config string) {
	config = filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, kubeconfig, a.url), 0o600))
	_, _, err := a.do(http.MethodPost, "/api/v1/namespaces", namespace)
	require.NoError(t, err)
	return config
}

// define installs the CRDs in a Go module's files.
func (a *apiServer) define(t *testing.T, module, pattern string) {
	download := exec.Command("go", "mod", "download", "-json", module)
	download.Dir = t.TempDir() // so that no go.sum changes
	out, err := download.Output()
	require.NoError(t, err, string(out))
	var source struct{ Dir string }
	require.NoError(t, json.Unmarshal(out, &source))
	definitions, err := filepath.Glob(filepath.Join(source.Dir, pattern))
	require.NoError(t, err)
	for _, path := range definitions {
		_, _, err := a.do(http.MethodPost, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", string(file(t, path)))
		require.NoError(t, err)
	}
}

type apiServer struct {
	url    string
	client http.Client
}

func startAPIServer(t *testing.T) *apiServer {
	dir := t.TempDir()
	key, tokens := filepath.Join(dir, "key"), filepath.Join(dir, "tokens")
	if out, err := exec.Command("openssl", "genrsa", "-out", key).CombinedOutput(); err != nil {
		t.Fatalf("got %v\n%s\nwant no error", err, out)
	}
	if err := os.WriteFile(tokens, []byte("test,test,1,system:masters\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	etcd, port := "http://127.0.0.1"+freePort(t), freePort(t)
	background(t, "etcd", "--data-dir", filepath.Join(dir, "etcd"), "--listen-peer-urls", "http://127.0.0.1"+freePort(t),
		"--listen-client-urls", etcd, "--advertise-client-urls", etcd)
	background(t, "kube-apiserver", "--etcd-servers", etcd, "--bind-address", "127.0.0.1", "--secure-port", port[1:],
		"--advertise-address", "192.0.2.1", "--endpoint-reconciler-type", "none", "--cert-dir", dir,
		"--token-auth-file", tokens, "--service-account-key-file", key, "--service-account-signing-key-file", key,
		"--service-account-issuer", "test", "--service-cluster-ip-range", "10.0.0.0/24")
	api := &apiServer{url: "https://127.0.0.1" + port}
	api.client.Transport = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	for deadline := time.Now().Add(5 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		problem := api.send(http.MethodGet, "/readyz", "")
		if problem == "" {
			return api
		}
		if time.Now().After(deadline) {
			t.Fatalf("got %v; want a running API server", problem)
		}
	}
}

// background runs a program until the test ends.
func background(t *testing.T, program string, args ...string) {
	cmd := exec.CommandContext(t.Context(), program, args...)
	var log strings.Builder
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait() // it was killed
		if t.Failed() {
			t.Logf("%s:\n%s", program, tail(log.String()))
		}
	})
}

// tail returns the end of a log.
func tail(log string) string { return log[max(0, len(log)-2000):] }

// send returns the error or the warnings that a request gets, or "".
func (a *apiServer) send(method, path, yaml string) (problem string) {
	_, warnings, err := a.do(method, path, yaml)
	if err != nil {
		return err.Error()
	}
	return strings.Join(warnings, "\n")
}

// do sends YAML, or a merge patch in JSON.
func (a *apiServer) do(method, path, text string) (body []byte, warnings []string, err error) {
	request, err := http.NewRequest(method, a.url+path, strings.NewReader(text))
	if err != nil {
		return nil, nil, err
	}
	request.Header.Set("Authorization", "Bearer test")
	request.Header.Set("Content-Type", "application/yaml")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := a.client.Do(request)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusBadRequest {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return body, response.Header.Values("Warning"), err
}

// freePort returns :PORT for a port that is free.
func freePort(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	return fmt.Sprintf(":%d", listener.Addr().(*net.TCPAddr).Port)
}
