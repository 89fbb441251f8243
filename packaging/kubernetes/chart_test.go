//go:build external

package kubernetes

import (
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/internal/testing/require"
)

const chart = "../helm/lockd"

var update = flag.Bool("update", false, "regenerate the manifests from the chart")

func render(flags string) (string, error) {
	out, err := exec.Command("helm", strings.Fields("template lockd "+chart+" -n lockd "+flags)...).CombinedOutput()
	return string(out), err
}

// The plain manifests are the chart's, for certificates in a Secret.
func TestManifestsAreCurrent(t *testing.T) {
	const header = "# Generated from packaging/helm/lockd by:\n" +
		"# go test -C packaging/kubernetes -tags external -run TestManifestsAreCurrent -update\n"
	for _, name := range strings.Fields("config services statefulset disruption network backup") {
		name += ".yaml"
		text, err := render("--set tls.secretName=lockd --show-only templates/" + name)
		require.NoError(t, err, text)
		text = strings.ReplaceAll(text, "# Source: lockd/templates/"+name+"\n", "")
		text = header + strings.TrimSpace(text) + "\n"
		if *update {
			require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
		}
		if string(file(t, name)) != text {
			t.Errorf("%s differs from the chart: edit only the chart, and run this test with -update", name)
		}
	}
}

// Rendering is repeatable, so tools such as Argo CD see no difference where there is none.
func TestRendering(t *testing.T) {
	require.Command(t, "helm", "lint", "--strict", chart, "-f", "testdata/everything.yaml")
	first, err := render("-a cert-manager.io/v1")
	require.NoError(t, err, first)
	second, _ := render("-a cert-manager.io/v1")
	require.True(t, first == second, "two renderings differ")
}

func TestWrongValues(t *testing.T) {
	const set = "-a cert-manager.io/v1 --set "
	const rule = set + "applications.app.rules[0].prefix=a,applications.app.rules[0].rights="
	hash := strings.Repeat("a", 64)
	for _, c := range []struct{ flags, want string }{
		{"", "install it, or set tls.secretName"},
		{set + "podMonitor.enabled=true", "the Prometheus operator is not installed"},
		{set + "replicas=2", "1, 3, 5"},
		{set + "replicaCount=3", "replicaCount"},
		{set + "scaleDownFrom=3", "set it to 0"},
		{set + "backup.keep=0", "minimum"},
		{set + "fullnameOverride=a.b", "set fullnameOverride"},
		{set + "replicas=3 -n " + hash[:60], "exceeds 64 characters"},
		{set + "tls.secretName=s,tls.certManager.issuerRef.name=i", "issuerRef has no effect"},
		{set + "tls.secretName=s,applications.app.secretAnnotations.a=b", "remove its secretAnnotations"},
		{set + "applications.app.tokens={lockd_ABC}", "pattern"},
		{set + "applications.app.tokens={" + hash + "," + hash + "}", "repeats a token"},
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
