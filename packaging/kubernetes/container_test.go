//go:build root && external

package kubernetes

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/lockd-io/lockd/internal/harness/netns"
	"github.com/lockd-io/lockd/internal/testing/launcher"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// A container runs a pod's command unchanged, as the pod's user, in a root directory that is laid
// out like the image. It can write only to its claims.
type container struct {
	*launcher.Process // nil until the pod's volumes exist
	pod               corev1.Pod
	host              *netns.Host
	root              string
	ready             bool
}

// bind defines a shell function that mounts a file or directory in the root directory, $0.
const bind = `bind() {
  mkdir -p "$0${2%/*}"
  if [ -d "$1" ]; then mkdir -p "$0$2"; else touch "$0$2"; fi
  mount --rbind "$1" "$0$2"
}
for path in /lib* /proc /dev/null; do bind $path $path; done
`

func (k *kubelet) newContainer(pod corev1.Pod, host *netns.Host) *container {
	return &container{pod: pod, host: host, root: k.t.TempDir()}
}

func (k *kubelet) start(c *container) {
	const imageUser = int64(65532)
	spec, security := c.pod.Spec.Containers[0], c.pod.Spec.SecurityContext
	script := bind + fmt.Sprintf("bind %q /usr/bin/lockd\nbind %q /etc/hosts\n", k.program, k.dir+"/hosts") +
		"bind ../../packaging/image/lockd.yaml /etc/lockd/lockd.yaml\n"
	for path, volume := range mounts(c.pod) {
		if claim := volume.PersistentVolumeClaim; claim != nil {
			dir := filepath.Join(k.dir, claim.ClaimName)
			script += fmt.Sprintf("install -d -m 2770 -g %d %q\nbind %[2]q %q\n", *security.FSGroup, dir, path)
		}
	}
	script += fmt.Sprintf(`exec chroot --userspec=%d:%d "$0" /usr/bin/lockd "$@"`,
		*cmp.Or(security.RunAsUser, new(imageUser)), *security.FSGroup)
	env := []string{"PATH=/usr/bin:/usr/sbin", "LOCKD_CONFIG=/etc/lockd/lockd.yaml", "GODEBUG=netdns=go"}
	env = append(env, "LOCKD_HEARTBEAT_TIMEOUT=5s") // eight nodes and a control plane can overload a host
	var references []string
	for _, v := range spec.Env {
		value := k.variable(c.pod, v)
		env = append(env, v.Name+"="+value)
		references = append(references, "$("+v.Name+")", value)
	}
	args := c.host.Command("unshare", "--mount", "sh", "-ec", script, c.root)
	for _, arg := range spec.Args {
		args = append(args, strings.NewReplacer(references...).Replace(arg))
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = env
	var err error
	c.Process, err = launcher.Start(cmd)
	require.NoError(k.t, err)
}

func (k *kubelet) variable(pod corev1.Pod, v corev1.EnvVar) string {
	switch from := v.ValueFrom; {
	case from == nil:
		return v.Value
	case from.ConfigMapKeyRef != nil:
		return string(k.configMaps[from.ConfigMapKeyRef.Name][from.ConfigMapKeyRef.Key])
	default:
		return map[string]string{"metadata.name": pod.Name, "metadata.namespace": pod.Namespace}[from.FieldRef.FieldPath]
	}
}

// mounts returns a pod's volumes by path.
func mounts(pod corev1.Pod) map[string]corev1.Volume {
	all := make(map[string]corev1.Volume)
	for _, mount := range pod.Spec.Containers[0].VolumeMounts {
		for _, volume := range pod.Spec.Volumes {
			if volume.Name == mount.Name {
				all[mount.MountPath] = volume
			}
		}
	}
	return all
}

// project updates the files from Secrets and ConfigMaps, and reports whether none is missing.
func (k *kubelet) project(c *container) bool {
	complete := true
	for dir, volume := range mounts(c.pod) {
		add := func(data files, items []corev1.KeyToPath, optional *bool, mode *int32) {
			if data == nil {
				complete = complete && optional != nil && *optional
				return
			}
			if items == nil {
				for key := range data {
					items = append(items, corev1.KeyToPath{Key: key, Path: key})
				}
			}
			for _, item := range items {
				complete = complete && data[item.Key] != nil
				k.write(c, filepath.Join(dir, item.Path), data[item.Key], os.FileMode(*mode))
			}
		}
		if s := volume.Secret; s != nil {
			add(k.secrets[s.SecretName], s.Items, s.Optional, s.DefaultMode)
		}
		if m := volume.ConfigMap; m != nil {
			add(k.configMaps[m.Name], m.Items, m.Optional, m.DefaultMode)
		}
		if p := volume.Projected; p != nil {
			for _, source := range p.Sources {
				if s, m := source.Secret, source.ConfigMap; s != nil {
					add(k.secrets[s.Name], s.Items, s.Optional, p.DefaultMode)
				} else {
					add(k.configMaps[m.Name], m.Items, m.Optional, p.DefaultMode)
				}
			}
		}
	}
	return complete
}

// write atomically replaces a file in a container, if it has changed.
func (k *kubelet) write(c *container, path string, data []byte, mode os.FileMode) {
	path = filepath.Join(c.root, path)
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, data) {
		return
	}
	require.NoError(k.t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(k.t, os.WriteFile(path+".new", data, mode))
	require.NoError(k.t, os.Chown(path+".new", 0, int(*c.pod.Spec.SecurityContext.FSGroup)))
	require.NoError(k.t, os.Rename(path+".new", path))
}
