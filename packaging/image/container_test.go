package image

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/opencontainers/runtime-spec/specs-go"
)

// memory is each container's limit. It is a process limit (RLIMIT_DATA) rather than a cgroup limit,
// because a test that itself runs in a container might be unable to create cgroups. It is stricter,
// since it also counts reserved but unused memory.
const memory = 128 << 20

// unpacked is an image that is ready to run.
type unpacked struct {
	config v1.Config
	root   string // directory
}

// A container is run by crun as an engine would run it, with minimal privileges: a read-only root,
// no capabilities, no privilege escalation, the image's user, and little memory.
type container struct {
	id    string
	user  string
	crun  *exec.Cmd
	log   bytes.Buffer  // complete once crun has exited
	ended chan struct{} // closed when crun exits
}

type options struct {
	command []string          // overrides the image's
	env     []string          // added to the image's
	volumes map[string]string // host directory, by container path
	network string            // namespace path; "" means a new one with only loopback
}

func (i *unpacked) start(t *testing.T, o options) *container {
	t.Helper()
	bundle := t.TempDir()
	text, err := json.Marshal(i.spec(o))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(bundle, "config.json"), text, 0o600); err != nil {
		t.Fatal(err)
	}
	c := &container{
		id: fmt.Sprintf("lockd-image-%d-%d", os.Getpid(), time.Now().UnixNano()), user: i.config.User,
		ended: make(chan struct{}),
	}
	c.crun = crun("run", "--bundle", bundle, c.id)
	c.crun.Stdout, c.crun.Stderr = &c.log, &c.log
	if err := c.crun.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { _ = c.crun.Wait(); close(c.ended) }() // wait checks the exit code
	t.Cleanup(func() {
		_ = crun("delete", "--force", c.id).Run()
		<-c.ended
		if t.Failed() {
			t.Logf("%v:\n%s", o.env, &c.log)
		}
	})
	return c
}

func (i *unpacked) spec(o options) *specs.Spec {
	command := o.command
	if command == nil {
		command = i.config.Cmd
	}
	var uid, gid uint32
	_, _ = fmt.Sscanf(i.config.User, "%d:%d", &uid, &gid) // any other form means root, which a test catches
	s := &specs.Spec{
		Version:  "1.0.0",
		Hostname: "container",
		Root:     &specs.Root{Path: i.root, Readonly: true},
		Process: &specs.Process{
			User: specs.User{UID: uid, GID: gid}, Cwd: i.config.WorkingDir, NoNewPrivileges: true,
			Capabilities: &specs.LinuxCapabilities{},
			Args:         append(append([]string{}, i.config.Entrypoint...), command...),
			Env:          append(append([]string{}, i.config.Env...), o.env...),
			Rlimits:      []specs.POSIXRlimit{{Type: "RLIMIT_DATA", Hard: memory, Soft: memory}},
		},
		Mounts: []specs.Mount{{Destination: "/proc", Type: "proc", Source: "proc"},
			{Destination: "/dev", Type: "tmpfs", Source: "tmpfs"}},
		Linux: &specs.Linux{Namespaces: []specs.LinuxNamespace{
			{Type: specs.PIDNamespace}, {Type: specs.MountNamespace}, {Type: specs.IPCNamespace}, {Type: specs.UTSNamespace},
			{Type: specs.NetworkNamespace},
		}},
	}
	if o.network != "" {
		s.Linux.Namespaces[4].Path = o.network
	}
	for path, directory := range o.volumes {
		s.Mounts = append(s.Mounts, specs.Mount{
			Destination: path, Type: "bind", Source: directory, Options: []string{"bind", "rw"},
		})
	}
	return s
}

// crun returns a command that can neither see nor change the host's cgroups.
func crun(args ...string) *exec.Cmd {
	const script = `mount -t tmpfs none /sys/fs/cgroup && exec crun --cgroup-manager=disabled "$@"`
	return exec.Command("unshare", append([]string{"--mount", "sh", "-c", script, "sh"}, args...)...)
}

// exec runs a command in the container, as `docker exec` does.
func (c *container) exec(command ...string) (output string, err error) {
	out, err := crun(append([]string{"exec", "--user=" + c.user, c.id}, command...)...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// must is exec for a command that must succeed.
func (c *container) must(t *testing.T, command ...string) string {
	t.Helper()
	output, err := c.exec(command...)
	if err != nil {
		t.Fatalf("%s: got %v\n%s\nwant no error", strings.Join(command, " "), err, output)
	}
	return output
}

// awaitReady polls the health check of compose.yaml.
func (c *container) awaitReady(t *testing.T) {
	t.Helper()
	await(t, "the node is ready", func() (string, bool) {
		select {
		case <-c.ended:
			t.Fatal("the container exited")
		default:
		}
		output, err := c.exec("lockd", "serve", "--probe")
		return output, err == nil
	})
}

// stop stops the container as `docker stop` does, and returns its exit code and output.
func (c *container) stop(t *testing.T) (code int, output string) {
	t.Helper()
	if out, err := crun("kill", c.id, "TERM").CombinedOutput(); err != nil {
		t.Fatalf("got %v\n%s\nwant no error", err, out)
	}
	return c.wait(t)
}

// wait returns the program's exit code and output. Engines kill a program that has not exited after
// ten seconds.
func (c *container) wait(t *testing.T) (code int, output string) {
	t.Helper()
	select {
	case <-c.ended:
	case <-time.After(10 * time.Second):
		t.Fatal("the container did not exit")
	}
	return c.crun.ProcessState.ExitCode(), c.log.String()
}

// await waits for a condition. now describes the current state, for the failure message.
func await(t *testing.T, condition string, holds func() (now string, yes bool)) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		now, yes := holds()
		if yes {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("not within a minute: %s. Now: %s", condition, now)
		}
	}
}
