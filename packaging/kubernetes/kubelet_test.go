//go:build root && external

package kubernetes

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/lockd-io/lockd/internal/harness/netns"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// files are the contents of a Secret or ConfigMap.
type files = map[string][]byte

// A kubelet runs the control plane's pods as processes, since a real one needs a container runtime.
// It also publishes the Services' names. It acts only during await, and needs root.
type kubelet struct {
	*controlPlane
	program             string
	dir                 string                // holds the file hosts, and a directory for each claim
	clients             *netns.Host           // shared by all pods without ports
	free                []*netns.Host         // the longest unused first
	containers          map[string]*container // by pod name
	secrets, configMaps map[string]files
}

func startKubelet(t *testing.T) *kubelet {
	k := &kubelet{
		program: program(t), controlPlane: startControlPlane(t), dir: t.TempDir(), containers: map[string]*container{},
	}
	network, err := netns.NewNetwork(12)
	require.NoError(t, err)
	k.clients, k.free = network.Hosts[0], slices.Clone(network.Hosts[1:])
	t.Cleanup(func() {
		for name, c := range k.containers {
			if t.Failed() && c.Process != nil {
				t.Logf("%s:\n%s", name, tail(c.Output()))
			}
		}
		require.NoError(t, network.Close())
	})
	return k
}

// await runs the pods until a condition is met.
func (k *kubelet) await(what string, met func() bool) {
	k.t.Helper()
	for deadline := time.Now().Add(5 * time.Minute); time.Now().Before(deadline); time.Sleep(time.Second) {
		k.sync()
		if met() {
			return
		}
	}
	k.t.Fatalf("timed out: %s", what)
}

func (k *kubelet) sync() {
	pods := list[corev1.Pod](k.controlPlane, core+"pods")
	k.secrets, k.configMaps = map[string]files{}, map[string]files{}
	for _, s := range list[corev1.Secret](k.controlPlane, core+"secrets?labelSelector=owner!=helm") {
		k.secrets[s.Name] = s.Data
	}
	for _, m := range list[corev1.ConfigMap](k.controlPlane, core+"configmaps") {
		k.configMaps[m.Name] = files{}
		for key, value := range m.Data {
			k.configMaps[m.Name][key] = []byte(value)
		}
	}
	for _, c := range k.containers {
		if !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.UID == c.pod.UID }) {
			k.remove(c)
		}
	}
	for _, pod := range pods {
		switch c := k.containers[pod.Name]; {
		case c != nil:
			c.pod = pod
		case pod.Spec.Containers[0].Ports == nil:
			k.containers[pod.Name] = k.newContainer(pod, k.clients)
		default:
			k.containers[pod.Name] = k.newContainer(pod, k.free[0])
			k.free = k.free[1:]
		}
	}
	k.publish()
	// Jobs wait for the nodes, since retries with their growing backoff would take minutes.
	starting := slices.ContainsFunc(pods, func(p corev1.Pod) bool {
		return k.containers[p.Name].host != k.clients && !k.containers[p.Name].ready
	})
	for _, c := range k.containers {
		if k.project(c) && (c.host != k.clients || !starting) {
			k.supervise(c)
		}
	}
}

func (k *kubelet) remove(c *container) {
	if c.Process != nil {
		c.Signal(syscall.SIGTERM)
		<-c.Exited()
	}
	if c.host != k.clients {
		k.free = append(k.free, c.host)
	}
	delete(k.containers, c.pod.Name)
}

// supervise starts, restarts or probes a container, and reports its pod's status.
func (k *kubelet) supervise(c *container) {
	spec, restart := c.pod.Spec.Containers[0], c.pod.Spec.RestartPolicy
	phase, ready := corev1.PodRunning, corev1.ConditionFalse
	switch {
	case c.Process == nil:
		k.start(c)
	case c.Running():
		live := c.ready || k.passes(c, spec.StartupProbe) && k.passes(c, spec.LivenessProbe)
		if live && k.passes(c, spec.ReadinessProbe) {
			ready = corev1.ConditionTrue
		}
	case c.Cmd.ProcessState.Success() && restart != corev1.RestartPolicyAlways:
		phase = corev1.PodSucceeded
	case restart == corev1.RestartPolicyNever:
		phase = corev1.PodFailed
	default:
		k.t.Logf("restarting %s: %s", c.pod.Name, tail(c.Output()))
		k.start(c)
	}
	c.ready = ready == corev1.ConditionTrue
	if old := c.pod.Status; old.Phase != phase || old.Conditions[0].Status != ready {
		// If this fails because the pod has changed, the next call retries.
		k.send(http.MethodPatch, core+"pods/"+c.pod.Name+"/status", fmt.Sprintf(`{"metadata": {"resourceVersion": %q},
			"status": {"phase": %q, "conditions": [{"type": "Ready", "status": %q}]}}`, c.pod.ResourceVersion, phase, ready))
	}
}

func (k *kubelet) passes(c *container, p *corev1.Probe) bool {
	if p == nil {
		return true
	}
	url := c.url(string(p.HTTPGet.Scheme), p.HTTPGet.Port.StrVal, p.HTTPGet.Path)
	return strings.HasPrefix(k.fetch(url, &tls.Config{InsecureSkipVerify: true}), "200 ")
}

// url returns the URL of a path on a named port.
func (c *container) url(scheme, port, path string) string {
	ports := c.pod.Spec.Containers[0].Ports
	i := slices.IndexFunc(ports, func(p corev1.ContainerPort) bool { return p.Name == port })
	return fmt.Sprintf("%s://%s:%d%s", scheme, c.host.Address, ports[i].ContainerPort, path)
}

// fetch returns a response's status and body, or an error's text.
func (k *kubelet) fetch(url string, config *tls.Config) string {
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{
		TLSClientConfig: config, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return k.clients.Dial(ctx, address) },
	}}
	response, err := client.Get(url)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // callers check the contents
	return response.Status + "\n" + string(body)
}

// selected returns the sorted names of the pods with the given labels.
func (k *kubelet) selected(selector map[string]string) (names []string) {
	for name, c := range k.containers {
		if labels.SelectorFromSet(selector).Matches(labels.Set(c.pod.Labels)) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// publish writes the names that a pod in the namespace could resolve to all pods' /etc/hosts.
func (k *kubelet) publish() {
	var hosts []byte
	for _, service := range list[corev1.Service](k.controlPlane, core+"services") {
		for _, pod := range k.selected(service.Spec.Selector) {
			c, name := k.containers[pod], service.Name
			if c.pod.Spec.Subdomain == name {
				name = c.pod.Spec.Hostname + "." + name
			}
			if c.ready || service.Spec.PublishNotReadyAddresses {
				hosts = fmt.Appendf(hosts, "%s %s %[2]s.lockd %[2]s.lockd.svc\n", c.host.Address, name)
			}
		}
	}
	if old, err := os.ReadFile(k.dir + "/hosts"); err != nil || !slices.Equal(old, hosts) {
		require.NoError(k.t, os.WriteFile(k.dir+"/hosts", hosts, 0o644))
	}
}
