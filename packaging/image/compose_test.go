package image

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/lockd-io/lockd/test/kit/netns"
)

// A service is the part of a compose.yaml service that differs between containers.
type service struct {
	Command     []string
	Environment map[string]string
	Volumes     []string
}

// testCompose runs compose.yaml: containers that reach each other by name on a private network. One
// then loses its volume and recovers as docs/operate/runbook.md describes.
func (i *unpacked) testCompose(t *testing.T) {
	text, err := os.ReadFile("compose.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var project struct {
		Services map[string]service
		Volumes  map[string]any
	}
	if err := yaml.Unmarshal(text, &project); err != nil {
		t.Fatal(err)
	}
	volumes := map[string]string{}
	for name := range project.Volumes {
		volumes[name] = i.volume(t)
	}
	names := []string{"n1", "n2", "n3"}
	networks, hosts := connect(t, names)
	start := func(name string) *container {
		s, ok := project.Services[name]
		if !ok {
			t.Fatalf("there is no service %s", name)
		}
		o := options{command: s.Command, network: networks[name], volumes: map[string]string{"/etc/hosts": hosts}}
		for key, value := range s.Environment {
			o.env = append(o.env, key+"="+value)
		}
		for _, volume := range s.Volumes {
			parts := strings.Split(volume, ":")
			o.volumes[parts[1]] = volumes[parts[0]]
		}
		return i.start(t, o)
	}
	for range 2 { // `up` starts it each time
		if code, output := start("key").wait(t); code != 0 {
			t.Fatalf("the key: %d, %s", code, output)
		}
	}
	nodes := map[string]*container{}
	for _, name := range names {
		nodes[name] = start(name)
	}
	for _, name := range names {
		nodes[name].awaitReady(t)
	}
	nodes["n1"].must(t, "lockd", "hold", "demo", "--for", "1h")
	token := holderToken(t, nodes["n2"], "demo")

	t.Log("n3 loses its volume")
	if code, _ := nodes["n3"].stop(t); code != 0 {
		t.Errorf("exit code %d", code)
	}
	volumes["n3"] = i.volume(t)
	nodes["n3"] = start("n3")
	await(t, "it says what to do", func() (string, bool) {
		output, _ := nodes["n3"].exec("lockd", "serve", "--probe")
		return output, strings.Contains(output, "lockd members replace")
	})
	t.Log(nodes["n1"].must(t, "lockd", "members", "replace", "n3", "n3", "n3:7600"))
	nodes["n3"].awaitReady(t)
	if now := holderToken(t, nodes["n3"], "demo"); now != token {
		t.Errorf("the lock has token %d, not %d", now, token)
	}
	for _, name := range names {
		if code, _ := nodes[name].stop(t); code != 0 {
			t.Errorf("%s: exit code %d", name, code)
		}
	}
}

// connect creates a host per name, and returns the paths of their network namespaces. hosts is a
// file with their addresses.
func connect(t *testing.T, names []string) (networks map[string]string, hosts string) {
	t.Helper()
	network, err := netns.NewSubnet([3]byte{10, 0, 0}, len(names))
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, network.Close()) })
	networks = map[string]string{}
	lines := []string{"127.0.0.1 localhost"}
	for n, name := range names {
		lines = append(lines, network.Hosts[n].Address.String()+" "+name)
		networks[name] = network.Hosts[n].Path()
	}
	hosts = filepath.Join(t.TempDir(), "hosts")
	if err := os.WriteFile(hosts, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	return networks, hosts
}
