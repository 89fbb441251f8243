//go:build root && external && long

// Package kubernetes runs examples/fleet on a real Kubernetes of one node: a kubelet, containerd,
// kube-proxy and CoreDNS. The script node starts it, and this test runs inside its namespaces.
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

	"github.com/lockd-io/lockd/internal/testing/require"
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

// importImages gives the node the example's image, under the manifest's name, and other releases.
func importImages(t *testing.T) {
	t.Setenv("CGO_ENABLED", "0") // the images have no C library
	programs := make(map[string][]byte)
	for _, source := range []string{"../../examples/fleet", "./testdata/release"} {
		program, err := os.ReadFile(require.Build(t, source))
		require.NoError(t, err)
		programs[filepath.Base(source)] = program
	}
	layer := archive(t, programs)
	files := map[string][]byte{"layer.tar": layer}
	var manifest []any
	for name, entrypoint := range map[string]string{
		"example.com/billing:1": "/fleet",
		"localhost/pause:1":     "/release pause",
		"localhost/plain:1":     "/release plain",
		"localhost/crash:0s":    "/release crash 0s /fleet",
		"localhost/crash:2.5s":  "/release crash 2.5s /fleet",
		"localhost/crash:20s":   "/release crash 20s /fleet",
	} {
		config := fmt.Sprintf("config%d.json", len(manifest))
		files[config] = encode(t, map[string]any{
			"os": "linux", "architecture": runtime.GOARCH,
			"config": map[string]any{"Entrypoint": strings.Fields(entrypoint)},
			"rootfs": map[string]any{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer))}},
		})
		manifest = append(manifest,
			map[string]any{"Config": config, "RepoTags": []string{name}, "Layers": []string{"layer.tar"}})
	}
	files["manifest.json"] = encode(t, manifest)
	images := filepath.Join(t.TempDir(), "images.tar") // in the format of "docker save"
	require.NoError(t, os.WriteFile(images, archive(t, files), 0o600))
	require.Command(t, "ctr", "images", "import", images)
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
