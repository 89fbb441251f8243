//go:build external

package kubernetes

import (
	"flag"
	"os"
	"os/exec"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/lockd-io/lockd/test/kit"
)

const everything = "testdata/everything.yaml"

var update = flag.Bool("update", false, "regenerate the manifests from the chart")

func render(flags string) (string, error) {
	out, err := exec.Command("helm", strings.Fields("template lockd "+chart+" -n lockd "+flags)...).CombinedOutput()
	return string(out), err
}

// The plain manifests are the chart's, for certificates in a Secret.
func TestManifestsAreCurrent(t *testing.T) {
	const header = "# Generated from packaging/helm/lockd by:\n" +
		"# go test -C packaging/kubernetes -tags external -run TestManifestsAreCurrent -update\n"
	// The version label would be wrong as soon as kustomization.yaml sets another tag.
	onlyForHelm := regexp.MustCompile(`(?m)^ *(# Source|helm.sh/chart|app.kubernetes.io/(managed-by|version)): .*\n`)
	for _, name := range strings.Fields("guard serviceaccount config services statefulset disruption network backup") {
		name += ".yaml"
		text, err := render("--set tls.secretName=lockd --show-only templates/" + name)
		require.NoError(t, err, text)
		text = header + strings.TrimSpace(onlyForHelm.ReplaceAllString(text, "")) + "\n"
		if *update {
			require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
		}
		if string(file(t, name)) != text {
			t.Errorf("%s differs from the chart: edit only the chart, and run this test with -update", name)
		}
	}
}

const withOperators = "-a cert-manager.io/v1 -a monitoring.coreos.com/v1 "

// Unless Helm generates the certificates, rendering is repeatable, so tools such as Argo CD see no
// difference where there is none.
func TestRendering(t *testing.T) {
	kit.Run(t, "helm", "lint", "--strict", chart, "-f", everything)
	first, err := render(withOperators + "-f " + everything)
	require.NoError(t, err, first)
	second, _ := render(withOperators + "-f " + everything)
	require.Equal(t, second, first, "two renderings differ")
}

// object renders the first object of a template.
func object[T any](t *testing.T, template, flags string) (o T) {
	t.Helper()
	text, err := render(withOperators + "--show-only templates/" + template + " " + flags)
	require.NoError(t, err, text)
	require.NoError(t, yaml.UnmarshalStrict([]byte(text), &o))
	return o
}

func TestImage(t *testing.T) {
	digest := "sha256:" + strings.Repeat("a", 64)
	const mirror = "global.imageRegistry=mirror.example.com"
	for values, want := range map[string]string{
		"image.digest=" + digest: "ghcr.io/lockd-io/lockd:v@" + digest,
		mirror:                   "mirror.example.com/lockd-io/lockd:v",
		mirror + "/cache/,image.repository=team/lockd":      "mirror.example.com/cache/team/lockd:v",
		mirror + ",image.repository=localhost/lockd":        "mirror.example.com/lockd:v",
		mirror + ",image.repository=registry:5000/a.b/lock": "mirror.example.com/a.b/lock:v",
	} {
		flags := "--set image.tag=v," + values
		node := object[appsv1.StatefulSet](t, "statefulset.yaml", flags).Spec.Template.Spec.Containers[0].Image
		backup := object[batchv1.Job](t, "first-backup.yaml", flags).Spec.Template.Spec.Containers[0].Image
		if node != want || backup != want {
			t.Errorf("%s: got %s and %s; want %s", values, node, backup, want)
		}
	}
}

// Every object has the standard and the common labels. None of them is in an immutable field.
func TestLabels(t *testing.T) {
	for _, flags := range []string{"-f " + everything, "--set image.tag=test,commonLabels.owner=locks"} {
		text, err := render(withOperators + flags)
		require.NoError(t, err, text)
		for document := range strings.SplitSeq(text, "\n---\n") {
			var o metav1.PartialObjectMetadata
			require.NoError(t, yaml.Unmarshal([]byte(document), &o))
			if l := o.Labels; l["owner"] != "locks" || l["app.kubernetes.io/version"] != "test" || l["helm.sh/chart"] == "" ||
				l["app.kubernetes.io/managed-by"] != "Helm" || l["app.kubernetes.io/name"] != "lockd" {
				t.Errorf("%s %s has the labels %v; want the standard and the common ones", o.Kind, o.Name, l)
			}
		}
	}
	before := object[appsv1.StatefulSet](t, "statefulset.yaml", "").Spec
	after := object[appsv1.StatefulSet](t, "statefulset.yaml", "--set image.tag=next,commonLabels.a=b,podLabels.c=d").Spec
	if !reflect.DeepEqual(before.Selector, after.Selector) ||
		!reflect.DeepEqual(before.VolumeClaimTemplates, after.VolumeClaimTemplates) {
		t.Errorf("got %v and %v; want no change of an immutable field", after.Selector, after.VolumeClaimTemplates)
	}
}

// The values for pods arrive in the right ones.
func TestPodValues(t *testing.T) {
	node := object[appsv1.StatefulSet](t, "statefulset.yaml", "-f "+everything).Spec.Template
	backup := object[batchv1.CronJob](t, "backup.yaml", "-f "+everything).Spec.JobTemplate.Spec.Template
	c, spread := node.Spec.Containers[0], node.Spec.TopologySpreadConstraints[0]
	for value, arrived := range map[string]bool{
		"commonLabels":          node.Labels["owner"] == "locks" && backup.Labels["owner"] == "locks",
		"podLabels":             node.Labels["team"] == "platform" && backup.Labels["team"] == "",
		"podAnnotations":        node.Annotations["example.com/a"] == "b",
		"backup.podLabels":      backup.Labels["mesh"] == "none" && node.Labels["mesh"] == "",
		"backup.podAnnotations": backup.Annotations["example.com/inject"] == "false",
		"serviceAccount":        node.Spec.ServiceAccountName == "locks" && backup.Spec.ServiceAccountName == "locks",
		"affinity":              node.Spec.Affinity.NodeAffinity != nil,
		"podAntiAffinityPreset": node.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution == nil,
		"topologySpread":        spread.TopologyKey == "rack" && spread.LabelSelector != nil,
		"extraEnv":              c.Env[len(c.Env)-1].Name == "GOMEMLIMIT",
		"extraVolumeMounts":     c.VolumeMounts[len(c.VolumeMounts)-1].Name == "audit",
		"extraVolumes":          node.Spec.Volumes[len(node.Spec.Volumes)-1].Name == "audit",
	} {
		if !arrived {
			t.Errorf("%s has no effect; want it in the pod template", value)
		}
	}
}

// Only an anti-affinity with content replaces the preset.
func TestAntiAffinity(t *testing.T) {
	const own = `{"preferredDuringSchedulingIgnoredDuringExecution":[{"weight":1}]}`
	for value, preset := range map[string]bool{"{}": true, "null": true, own: false} {
		flags := `--set-json affinity={"podAntiAffinity":` + value + "}"
		got := object[appsv1.StatefulSet](t, "statefulset.yaml", flags).Spec.Template.Spec.Affinity.PodAntiAffinity
		if got == nil || (got.RequiredDuringSchedulingIgnoredDuringExecution != nil) != preset {
			t.Errorf("%s: got %v; want the preset to apply: %v", value, got, preset)
		}
	}
}

func TestAlertRules(t *testing.T) {
	var want any
	require.NoError(t, yaml.Unmarshal(file(t, alerts), &want))
	got := object[map[string]any](t, "prometheusrule.yaml", "--set prometheusRule.enabled=true")["spec"]
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v; want the rules in %s", got, alerts)
	}
}

func TestWrongValues(t *testing.T) {
	const set = "-a cert-manager.io/v1 --set "
	const rule = set + "applications.app.rules[0].prefix=a,applications.app.rules[0].rights="
	hash := strings.Repeat("a", 64)
	for _, c := range []struct{ flags, want string }{
		{"--set tls.certManager.enabled=true", "cert-manager is not installed"},
		{set + "tls.certManager.enabled=true,tls.secretName=s", "exclude each other"},
		{set + "prometheusRule.enabled=true", "set prometheusRule.enabled=false"},
		{"--kube-version 1.29.4-eks", "set quorumGuard=false"},
		{set + "image.digest=abc", "pattern"},
		{set + "podMonitor.enabled=true", "the Prometheus operator is not installed"},
		{set + "replicas=2", "1, 3, 5"},
		{set + "replicaCount=3", "replicaCount"},
		{set + "scaleDownFrom=3", "set it to 0"},
		{set + "backup.keep=0", "minimum"},
		{set + "fullnameOverride=a.b", "set fullnameOverride"},
		{set + "replicas=3 -n " + hash[:60], "exceeds 64 characters"},
		{set + "tls.certManager.issuerRef.name=i", "issuerRef has no effect"},
		{set + "tls.secretName=s,applications.app.secretAnnotations.a=b", "remove its secretAnnotations"},
		{set + "applications.app.authTokens={lockd_ABC}", "pattern"},
		{set + "applications.app.authTokens={" + hash + "," + hash + "}", "repeats an auth token"},
		{rule + "{write}", "acquire"},
		{rule + "{admin}", `use the prefix ""`},
		{strings.Replace(rule, "=a", "="+strings.Repeat("a", 513), 1) + "{read}", "at most 512 bytes"},
		{strings.ReplaceAll(rule, ".app.", ".admin.") + "{read}", "built-in identity"},
	} {
		if out, err := render(c.flags); err == nil || !strings.Contains(out, c.want) {
			t.Errorf("%s: want an error with %q, got %v: %.300s", c.flags, c.want, err, out)
		}
	}
}
