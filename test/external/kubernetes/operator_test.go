//go:build root && external && long

package kubernetes

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
)

const (
	chart   = "packaging/helm/lockd"
	guide   = "../../../docs/operate/kubernetes.md"
	rollout = "kubectl rollout status statefulset/lockd --timeout=5m"
)

// An operator types commands into a shell, in a directory that has the repository's packaging.
type operator struct {
	*testing.T
	dir string
}

// newOperator provides what the guide assumes: the image, a default storage class, and an empty
// namespace. That enforces the Pod Security profile "restricted".
func newOperator(t *testing.T) *operator {
	o := &operator{t, t.TempDir()}
	lockd := build(t, "../../../cmd/lockd")
	require.NoError(t, os.WriteFile(o.dir+"/lockd", lockd, 0o755))
	packaging, err := filepath.Abs("../../../packaging")
	require.NoError(t, err)
	require.NoError(t, os.Symlink(packaging, o.dir+"/packaging"))

	importBusybox(t)
	example := string(readFile(t, packaging+"/kubernetes/job.yaml"))
	name := regexp.MustCompile(`image: (\S+):(\S+)`).FindStringSubmatch(example)
	importLockd(t, lockd, name[1]+":"+name[2], name[1]+":next")

	require.NoError(t, os.WriteFile(o.dir+"/kubeconfig", readFile(t, os.Getenv("KUBECONFIG")), 0o600))
	t.Setenv("KUBECONFIG", o.dir+"/kubeconfig")
	t.Setenv("PATH", o.dir+":"+os.Getenv("PATH"))
	t.Setenv("HOME", o.dir)
	t.Setenv("LOCKD_CONFIG", os.DevNull) // the guide uses the default port, here in the node's own namespace
	o.provideVolumes()
	o.run(`kubectl create namespace lockd
		kubectl config set-context --current --namespace=lockd
		kubectl label namespace lockd pod-security.kubernetes.io/enforce=restricted`)
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := o.try(`kubectl get pods,pvc -o wide; kubectl events | tail -30
				kubectl logs -l app.kubernetes.io/name=lockd --prefix --tail=30`)
			t.Log(out)
		}
		o.run(`kubectl delete namespace lockd --timeout=5m
			kubectl delete validatingadmissionpolicy,validatingadmissionpolicybinding lockd.lockd --ignore-not-found`)
	})
	return o
}

const storageClass = `{apiVersion: storage.k8s.io/v1, kind: StorageClass,
  metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}},
  provisioner: kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer}`

// A volume is local, because a hostPath would ignore the pod's fsGroup.
const volume = `{apiVersion: v1, kind: PersistentVolume, metadata: {name: %s}, spec: {
  storageClassName: local, capacity: {storage: 10Gi}, accessModes: [ReadWriteOnce], local: {path: %s},
  nodeAffinity: {required: {nodeSelectorTerms: [
    {matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}`

// provideVolumes creates more volumes than a test claims, since none is used twice.
func (o *operator) provideVolumes() {
	objects := []string{storageClass}
	for range 12 {
		dir, err := os.MkdirTemp("/var/lib", "volume")
		require.NoError(o, err)
		require.NoError(o, os.Mkdir(dir+"/lost+found", 0o700)) // as on a new ext4
		objects = append(objects, fmt.Sprintf(volume, filepath.Base(dir), dir))
	}
	o.apply(objects...)
}

func (o *operator) apply(objects ...string) {
	o.Helper()
	require.NoError(o, os.WriteFile(o.dir+"/objects.yaml", []byte("---\n"+strings.Join(objects, "\n---\n")), 0o600))
	o.run("kubectl apply -f objects.yaml")
}

func (o *operator) try(script string) (string, error) {
	shell := exec.Command("bash", "-euc", script)
	shell.Dir = o.dir
	out, err := shell.CombinedOutput()
	return string(out), err
}

// run runs commands that must succeed, and returns their output.
func (o *operator) run(script string) string {
	o.Helper()
	out, err := o.try(script)
	require.NoError(o, err, script+"\n"+out)
	return out
}

// timed is run, and logs how long the commands took.
func (o *operator) timed(what, script string) string {
	o.Helper()
	began := time.Now()
	out := o.run(script)
	o.Logf("%s: %.1f s", what, time.Since(began).Seconds())
	return out
}

// expect runs commands that must succeed, and print a text.
func (o *operator) expect(script, want string) {
	o.Helper()
	if out := o.run(script); !strings.Contains(out, want) {
		o.Errorf("%s: got %s; want %q", script, out, want)
	}
}

// refused runs commands that must fail, and print a text.
func (o *operator) refused(script, want string) {
	o.Helper()
	if out, err := o.try(script); err == nil || !strings.Contains(out, want) {
		o.Errorf("%s: got %v: %s; want a failure with %q", script, err, out, want)
	}
}

// await repeats commands until they succeed, and returns their output.
func (o *operator) await(script string) string {
	o.Helper()
	for began := time.Now(); ; time.Sleep(time.Second) {
		out, err := o.try(script)
		if err == nil {
			return out
		}
		if time.Since(began) > stuckAfter {
			o.Fatalf("%s: still got %v after %v: %s; want success", script, err, stuckAfter, out)
		}
	}
}

// commands returns the indented lines of Helm's notes, from one phrase to another.
func (o *operator) commands(text, from, to string) (script string) {
	o.Helper()
	_, text, found := strings.Cut(text, from)
	require.True(o, found, "no text contains "+from)
	text, _, _ = strings.Cut(text, to)
	return strings.Join(regexp.MustCompile(`(?m)^  .*\n`).FindAllString(text, -1), "")
}

// section returns the commands under a heading of the guide.
func (o *operator) section(heading string) string {
	o.Helper()
	return markdown.Read(o.T, guide).Section(heading).Sample("")
}

// connect follows the chart's notes, which end with lockd doctor. Their variables stay set, and
// their port-forward runs until disconnect is called.
func (o *operator) connect() (disconnect func()) {
	o.Helper()
	notes := o.commands(o.run("helm get notes lockd"), "To administer the cluster:", "The policy")
	parts := regexp.MustCompile(`(?s)^(.*\n)([^\n]*port-forward[^\n]*) &\n(.*)$`).FindStringSubmatch(notes)
	require.NotNil(o, parts, "the notes have no port-forward: "+notes)
	for line := range strings.Lines(o.run(parts[1] + "env | grep ^LOCKD_")) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		o.Setenv(name, value)
	}
	disconnect = o.forward(parts[2])
	o.Log(o.await(parts[3])) // a node that has just started can lag
	return disconnect
}

// forward runs a kubectl port-forward to the port 7600. kubectl exits if any connection is reset,
// so it is then started again, as an operator would.
func (o *operator) forward(command string) (disconnect func()) {
	ctx, cancel := context.WithCancel(o.Context())
	args := strings.Fields(command)
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			if out, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput(); ctx.Err() == nil {
				o.Logf("%s has ended with %v: %s", command, err, out[max(0, len(out)-300):])
			}
		}
	})
	disconnect = func() {
		cancel()
		running.Wait()
	}
	o.Cleanup(disconnect)
	kit.WaitFor(o, "kubectl listens", func() bool {
		c, err := net.Dial("tcp", "127.0.0.1:7600")
		return err == nil && c.Close() == nil
	})
	return disconnect
}

// runExample runs the example client, job.yaml.
func (o *operator) runExample() {
	o.Helper()
	o.run("kubectl apply -f packaging/kubernetes/job.yaml")
	o.awaitJobs()
}

func (o *operator) awaitJobs() {
	o.Helper()
	o.run("kubectl wait --for=condition=complete job --all --timeout=5m")
}

// checkKeys reads every file that the container of lockd-1 sees. It must find that node's private
// key, and no other. cert-manager's cluster key has the form of one, but all nodes share it.
func (o *operator) checkKeys(own string) {
	o.Helper()
	processes, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	var keys []string
	for _, process := range processes {
		if args, _ := os.ReadFile(process + "/cmdline"); !bytes.Contains(args, []byte("\x00--node-id=lockd-1\x00")) {
			continue
		}
		root := os.DirFS(process + "/root")
		clusterKey := readFile(o.T, process+"/root/secret/key")
		require.NoError(o, fs.WalkDir(root, ".", func(path string, entry fs.DirEntry, err error) error {
			if path == "proc" || path == "sys" || path == "dev" || path == "usr" {
				return fs.SkipDir
			}
			if err == nil && !entry.IsDir() {
				text, _ := fs.ReadFile(root, path) // it can be a link to a directory
				if bytes.Contains(text, []byte("PRIVATE KEY")) && !bytes.Equal(text, clusterKey) {
					keys = append(keys, string(text))
				}
			}
			return err
		}))
	}
	if len(keys) != 1 || keys[0] != o.run(own) {
		o.Errorf("lockd-1 sees %d private keys; want only its own", len(keys))
	}
}

// secret returns a command that prints one key of a Secret.
func secret(name, key string) string {
	return fmt.Sprintf(`kubectl get secret %s -o go-template='{{index .data %q | base64decode}}'`, name, key)
}
