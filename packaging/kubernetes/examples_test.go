package kubernetes

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

const (
	fleetExample   = "../../examples/fleet/kubernetes.yaml"
	volumesExample = "../../examples/fleet/kubernetes-volumes.yaml"
	farmExample    = "../../examples/farm/kubernetes.yaml"
)

func objectsOf(t *testing.T, path string) []string {
	t.Helper()
	return strings.Split(string(file(t, path)), "\n---\n")
}

// The fleet's two manifests have the same Services and budget, so the same commands work for both.
func TestExamplesShareTheirServices(t *testing.T) {
	shared := func(path string) []string {
		objects := objectsOf(t, path)
		objects[0] = objects[0][strings.Index(objects[0], "apiVersion:"):]
		return objects[:len(objects)-1]
	}
	if got, want := shared(volumesExample), shared(fleetExample); !slices.Equal(got, want) {
		t.Errorf("got %s; want %s", got, want)
	}
}

// A fleet with volumes has its directory on a claim that outlives the pods, which start together.
func TestExamplesKeepTheirState(t *testing.T) {
	for _, example := range []string{volumesExample, farmExample} {
		var sets []appsv1.StatefulSetSpec
		for _, object := range objectsOf(t, example) {
			if set, is := decode(t, []byte(object)).(*appsv1.StatefulSet); is {
				sets = append(sets, set.Spec)
			}
		}
		if len(sets) != 1 {
			t.Fatalf("%s: got %d StatefulSets; want 1", example, len(sets))
		}
		set, container := sets[0], sets[0].Template.Spec.Containers[0]
		if set.PodManagementPolicy != appsv1.ParallelPodManagement {
			t.Errorf("%s: got the policy %q; want Parallel", example, set.PodManagementPolicy)
		}
		p := set.PersistentVolumeClaimRetentionPolicy
		if p == nil || p.WhenScaled != "Retain" || p.WhenDeleted != "Retain" {
			t.Errorf("%s: got the retention %v; want Retain for both", example, p)
		}
		mount := container.VolumeMounts[0]
		onClaim := slices.ContainsFunc(container.Env, func(v corev1.EnvVar) bool {
			return v.Name == "LOCKD_DATA_DIR" && strings.HasPrefix(v.Value, mount.MountPath+"/")
		})
		if !onClaim || mount.Name != set.VolumeClaimTemplates[0].Name {
			t.Errorf("%s: LOCKD_DATA_DIR is not on the claim", example)
		}
	}
}
