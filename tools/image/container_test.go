package main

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

// memory is the limit of each container. It is one of the process (RLIMIT_DATA), not of a control group, since a test may be unable to make
// one, or have no right to: then a container engine runs it. It is stricter: it also counts what is reserved and not used.
const memory = 128 << 20

// An unpacked image can be run.
type unpacked struct {
	config v1.Config
	root   string // directory
}

// A container is run by crun as an engine would, with the least that there is: a root that cannot be written, no capabilities, no way to more
// rights, the user of the image, and little memory.
type container struct {
	id    string
	user  string
	crun  *exec.Cmd
	log   bytes.Buffer  // complete when crun has ended
	ended chan struct{} // closed when crun has ended
}

type options struct {
	command []string          // instead of that of the image
	env     []string          // in addition
	volumes map[string]string // from the path in the container to the directory
	network string            // the name of a namespace; "" is a new one with nothing but loopback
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
	c := &container{id: fmt.Sprintf("lockd-image-%d-%d", os.Getpid(), time.Now().UnixNano()), user: i.config.User, ended: make(chan struct{})}
	c.crun = crun("run", "--bundle", bundle, c.id)
	c.crun.Stdout, c.crun.Stderr = &c.log, &c.log
	if err := c.crun.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { _ = c.crun.Wait(); close(c.ended) }() // wait looks at the exit code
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
	_, _ = fmt.Sscanf(i.config.User, "%d:%d", &uid, &gid) // root, if it has another form, which a test notices
	s := &specs.Spec{
		Version:  "1.0.0",
		Hostname: "container",
		Root:     &specs.Root{Path: i.root, Readonly: true},
		Process: &specs.Process{
			User: specs.User{UID: uid, GID: gid}, Cwd: i.config.WorkingDir, NoNewPrivileges: true, Capabilities: &specs.LinuxCapabilities{},
			Args: append(append([]string{}, i.config.Entrypoint...), command...), Env: append(append([]string{}, i.config.Env...), o.env...),
			Rlimits: []specs.POSIXRlimit{{Type: "RLIMIT_DATA", Hard: memory, Soft: memory}},
		},
		Mounts: []specs.Mount{{Destination: "/proc", Type: "proc", Source: "proc"}, {Destination: "/dev", Type: "tmpfs", Source: "tmpfs"}},
		Linux: &specs.Linux{Namespaces: []specs.LinuxNamespace{
			{Type: specs.PIDNamespace}, {Type: specs.MountNamespace}, {Type: specs.IPCNamespace}, {Type: specs.UTSNamespace}, {Type: specs.NetworkNamespace},
		}},
	}
	if o.network != "" {
		s.Linux.Namespaces[4].Path = "/run/netns/" + o.network
	}
	for path, directory := range o.volumes {
		s.Mounts = append(s.Mounts, specs.Mount{Destination: path, Type: "bind", Source: directory, Options: []string{"bind", "rw"}})
	}
	return s
}

// crun is a command that neither sees nor changes the control groups of this machine.
func crun(args ...string) *exec.Cmd {
	const script = `mount -t tmpfs none /sys/fs/cgroup && exec crun --cgroup-manager=disabled "$@"`
	return exec.Command("unshare", append([]string{"--mount", "sh", "-c", script, "sh"}, args...)...)
}

// exec runs a command in the container, as `docker exec` does.
func (c *container) exec(command ...string) (said string, err error) {
	out, err := crun(append([]string{"exec", "--user=" + c.user, c.id}, command...)...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// must is exec for a command that has to succeed.
func (c *container) must(t *testing.T, command ...string) string {
	t.Helper()
	said, err := c.exec(command...)
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(command, " "), err, said)
	}
	return said
}

// awaitReady asks as the health check in compose.yaml does.
func (c *container) awaitReady(t *testing.T) {
	t.Helper()
	await(t, "the node is ready", func() (string, bool) {
		select {
		case <-c.ended:
			t.Fatal("it has ended")
		default:
		}
		said, err := c.exec("lockd", "serve", "--probe")
		return said, err == nil
	})
}

// stop ends the container as `docker stop` does, and returns its exit code and all that it has said.
func (c *container) stop(t *testing.T) (code int, said string) {
	t.Helper()
	if out, err := crun("kill", c.id, "TERM").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return c.wait(t)
}

// wait returns the exit code of the program, and all that it has said. An engine kills what has not ended after ten seconds.
func (c *container) wait(t *testing.T) (code int, said string) {
	t.Helper()
	select {
	case <-c.ended:
	case <-time.After(10 * time.Second):
		t.Fatal("it does not end")
	}
	return c.crun.ProcessState.ExitCode(), c.log.String()
}

// await waits until a condition is true. now is what is so instead, for the message.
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
