//go:build root && external && long

// Package kubernetes runs the Helm chart, the plain manifests, examples/fleet and examples/farm on
// a real Kubernetes of one node: a kubelet, containerd, kube-proxy and CoreDNS. The script node
// starts it, and this test runs inside its namespaces. It needs cgroup v1.
//
// -run TestFleet/scale selects a step, and -artifacts keeps the logs.
// `test/external/kubernetes/node bash` opens a shell on such a node.
package kubernetes

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

func TestMain(m *testing.M) {
	if os.Getenv("NODE_DIR") == "" {
		log.Fatal(syscall.Exec("node", append([]string{"./node"}, os.Args...), os.Environ()))
	}
	m.Run()
}

// kubectl runs a command that must succeed, and returns its output.
func kubectl(t *testing.T, args ...string) []byte {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.Command("kubectl", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, fmt.Sprintf("kubectl %s\n%s%s", strings.Join(args, " "), out, &stderr))
	return out
}

// An image has the fields of an image's configuration that the tests set.
type image struct {
	Entrypoint []string `json:",omitempty"`
	Env        []string `json:",omitempty"`
	User       string   `json:",omitempty"`
}

// build returns a program for an image.
func build(t *testing.T, source string) []byte {
	t.Setenv("CGO_ENABLED", "0") // the images have no C library
	return readFile(t, kit.Build(t, source))
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	return content
}

// importImages gives the node images that all have the same files.
func importImages(t *testing.T, content map[string][]byte, images map[string]image) {
	layer := archive(t, content)
	files := map[string][]byte{"layer.tar": layer}
	var manifest []any
	for name, image := range images {
		config := fmt.Sprintf("config%d.json", len(manifest))
		files[config] = encode(t, map[string]any{
			"os": "linux", "architecture": runtime.GOARCH, "config": image,
			"rootfs": map[string]any{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer))}},
		})
		manifest = append(manifest,
			map[string]any{"Config": config, "RepoTags": []string{name}, "Layers": []string{"layer.tar"}})
	}
	files["manifest.json"] = encode(t, manifest)
	path := filepath.Join(t.TempDir(), "images.tar") // in the format of "docker save"
	require.NoError(t, os.WriteFile(path, archive(t, files), 0o600))
	kit.Run(t, "ctr", "images", "import", path)
}

// importLockd imports an image like that of packaging/image/build, under each name.
func importLockd(t *testing.T, lockd []byte, names ...string) {
	images := make(map[string]image)
	for _, name := range names {
		images[name] = image{
			Entrypoint: []string{"/usr/bin/lockd"}, User: "65532:65532",
			Env: []string{"PATH=/usr/bin", "LOCKD_CONFIG=/etc/lockd/lockd.yaml"},
		}
	}
	config := readFile(t, "../../../packaging/image/lockd.yaml")
	importImages(t, map[string][]byte{"usr/bin/lockd": lockd, "etc/lockd/lockd.yaml": config}, images)
}

// importBusybox imports the image that holds a pod's namespaces, and the one that manifests name.
func importBusybox(t *testing.T) {
	path, err := exec.LookPath("busybox")
	require.NoError(t, err)
	busybox := readFile(t, path)
	importImages(t, map[string][]byte{"bin/sleep": busybox, "bin/tar": busybox}, map[string]image{
		"localhost/pause:1": {Entrypoint: []string{"/bin/sleep", "2147483647"}},
		"busybox:1.37":      {},
	})
}

func archive(t *testing.T, files map[string][]byte) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for name, content := range files {
		require.NoError(t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(content))}))
		_, err := w.Write(content)
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return b.Bytes()
}

func encode(t *testing.T, value any) []byte {
	text, err := json.Marshal(value)
	require.NoError(t, err)
	return text
}
