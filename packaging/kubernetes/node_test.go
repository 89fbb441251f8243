package kubernetes

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/lockd-io/lockd/internal/testing/require"
)

// kubectl is a fake that stores a secret's files in a directory named after it.
const kubectl = `#!/bin/sh
case "$*" in "create secret generic "*) cp -r "${5#--from-file=}" "$SECRETS/$4" ;; esac
`

// program returns the path of lockd. servers.Program would add all of lockd's dependencies here.
func program(t *testing.T) string {
	t.Helper()
	path := os.Getenv("TEST_LOCKD")
	if path == "" {
		path = filepath.Join(t.TempDir(), "lockd")
		require.Command(t, "go", "build", "-C", "../..", "-o", path, "./cmd/lockd")
	}
	return path
}

// follow runs the commands in docs/operate/kubernetes.md that create the secrets, and returns the
// directory of secrets.
func follow(t *testing.T) string {
	t.Helper()
	bin, secrets := t.TempDir(), t.TempDir()
	require.NoError(t, os.Symlink(program(t), filepath.Join(bin, "lockd")))
	if err := os.WriteFile(filepath.Join(bin, "kubectl"), []byte(kubectl), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	t.Setenv("SECRETS", secrets)
	var script strings.Builder
	_, section, _ := strings.Cut(string(file(t, "../../docs/operate/kubernetes.md")), "## Use your own certificates\n")
	section, _, _ = strings.Cut(section, "\n#")
	for line := range strings.Lines(section) {
		if command, is := strings.CutPrefix(line, "    "); is {
			script.WriteString(command)
		}
	}
	shell := exec.Command("bash", "-euc", script.String())
	shell.Dir = t.TempDir()
	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s\nof:\n%s", err, out, script.String())
	}
	return secrets
}

func TestCommandsOfThePage(t *testing.T) {
	secrets := follow(t)
	t.Run("nodes", func(t *testing.T) { checkNodes(t, secrets) })
	t.Run("job", func(t *testing.T) { checkJob(t, secrets) })
}

// A node starts with a pod's arguments and the documented secret. Without its peers it is live but
// not ready. Like the kubelet, the probes have no certificate.
func checkNodes(t *testing.T, secrets string) {
	m := read(t)
	mounted := filepath.Join(secrets, m.pod().Volumes[1].Secret.SecretName) + "/"
	port, config := freePort(t), t.TempDir()
	require.NoError(t, os.WriteFile(config+"/policy.yaml", []byte(m.config.Data["policy.yaml"]), 0o600))
	for i := range *m.nodes.Spec.Replicas {
		values := strings.NewReplacer("$(POD_NAME)", fmt.Sprintf("%s-%d", m.nodes.Name, i), "$(POD_NAMESPACE)", "lockd",
			"$(REPLICAS)", m.config.Data["replicas"], "=/config/", "="+config+"/",
			"=/secret/", "="+mounted, "=/data/", "="+t.TempDir()+"/", "="+":7600", "="+port)
		var args []string
		for _, arg := range m.container().Args {
			args = append(args, values.Replace(arg))
		}
		node := exec.Command("lockd", args...)
		var log bytes.Buffer
		node.Stderr = &log
		if err := node.Start(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- node.Wait() }()
		alive := 0
		for wait := time.Now().Add(20 * time.Second); alive != http.StatusOK && len(ended) == 0 &&
			time.Now().Before(wait); time.Sleep(50 * time.Millisecond) {
			alive = probeStatus(m.container().LivenessProbe, port)
		}
		started, ready := probeStatus(m.container().StartupProbe, port), probeStatus(m.container().ReadinessProbe, port)
		_ = node.Process.Signal(syscall.SIGTERM)
		err := <-ended
		if alive != http.StatusOK || started != http.StatusOK || ready != http.StatusServiceUnavailable || err != nil ||
			strings.Contains(log.String(), "WARN") {
			t.Errorf("%v: alive %d, started %d, ready %d, %v\n%s", args, alive, started, ready, err, log.String())
		}
	}
}

// The job finds its secret's files. No node responds to it here.
func checkJob(t *testing.T, secrets string) {
	pod := decode(t, file(t, "job.yaml")).(*batchv1.Job).Spec.Template.Spec
	args := pod.Containers[0].Args
	job := exec.Command("lockd", append([]string{args[0], "--connect-timeout=1s"}, args[1:]...)...)
	job.Env = []string{"PATH=" + os.Getenv("PATH")}
	for _, v := range pod.Containers[0].Env {
		value := strings.Replace(v.Value, "/secret", filepath.Join(secrets, pod.Volumes[0].Secret.SecretName), 1)
		job.Env = append(job.Env, v.Name+"="+strings.Replace(value, "lockd.lockd:7600", "127.0.0.1:1", 1))
	}
	out, _ := job.CombinedOutput()
	if !strings.Contains(string(out), "no node was found at 127.0.0.1:1") {
		t.Errorf("got %s; want a text with %q", out, "no node was found at 127.0.0.1:1")
	}
}

// probeStatus returns the HTTP status of a probe, or 0.
func probeStatus(p *corev1.Probe, port string) int {
	client := http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true,
	}}
	response, err := client.Get(strings.ToLower(string(p.HTTPGet.Scheme)) + "://127.0.0.1" + port + p.HTTPGet.Path)
	if err != nil {
		return 0
	}
	_, _ = io.Copy(io.Discard, response.Body)
	_ = response.Body.Close()
	return response.StatusCode
}

// freePort returns :PORT such that the next port is free too.
func freePort(t *testing.T) string {
	t.Helper()
	for {
		first, err := net.Listen("tcp", ":0")
		if err != nil {
			t.Fatal(err)
		}
		number := first.Addr().(*net.TCPAddr).Port
		second, err := net.Listen("tcp", fmt.Sprintf(":%d", number+1))
		_ = first.Close()
		if err == nil {
			_ = second.Close()
			return fmt.Sprintf(":%d", number)
		}
	}
}
