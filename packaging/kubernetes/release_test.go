//go:build root && external

package kubernetes

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/lockd-io/lockd/internal/testing/require"
)

const (
	install = "install lockd " + chart + " --set podMonitor.enabled=true,backup.keep=2"
	upgrade = "upgrade lockd " + chart + " --reuse-values --set "
	three   = "lockd-0 lockd-1 lockd-2"
)

// The plain manifests, with the secrets from the guide, form a cluster that serves the example job
// and the backup job.
func TestPlainManifests(t *testing.T) {
	k := startKubelet(t)
	dirs, err := filepath.Glob(follow(t) + "/*")
	require.NoError(t, err)
	for _, dir := range dirs {
		secret := corev1.Secret{Data: files{}}
		secret.Name = filepath.Base(dir)
		paths, err := filepath.Glob(dir + "/*")
		require.NoError(t, err)
		for _, path := range paths {
			secret.Data[filepath.Base(path)] = file(t, path)
		}
		k.must(http.MethodPost, core+"secrets", secret)
	}
	for _, manifest := range read(t).all {
		k.create(manifest)
	}
	k.rolledOut("lockd")
	k.create(file(t, "job.yaml"))
	require.True(t, len(k.backUp()) == 1, "there is no backup")
	k.must(http.MethodPost, core+"pods"+dryRun, string(file(t, "backup-shell.yaml")))
}

// One release goes through what an operator does over the years.
func TestLifeOfARelease(t *testing.T) {
	k := startKubelet(t)
	k.addDefinitions()
	t.Log(k.deploy(install))
	k.rolledOut("lockd")
	k.jobsSucceed()
	first := k.containers["lockd-0"].Process
	checkRights(k)
	checkSecondRelease(k)
	checkPolicyChange(k)
	checkScaling(k)
	checkRenewal(k)
	require.True(t, first.Running(), "one of these changes restarted a node")

	t.Log("a rolling upgrade, with certificates from both the old and the renewed CA")
	k.allowed("admin", "hold held --for 1h --hold-key life-of-a-release")
	k.deploy(upgrade + "image.tag=next")
	k.rolledOut("lockd")
	k.jobsSucceed()
	require.True(t, !first.Running(), "the upgrade did not replace a node")
	checkReinstall(k)
	checkRestore(k)
}

func checkRights(k *kubelet) {
	k.t.Log("each identity has only its own rights")
	k.scrape("lockd", three)
	k.allowed("app", "run app/x -- lockd value app/x --set precious")
	for _, identity := range []string{"app", "backup", "prometheus"} {
		k.denied(identity, "run other -- lockd version")
		k.denied(identity, "members transfer")
		k.denied(identity, "revoke --force app/x")
	}
	k.denied("app", "snapshot save -")
	k.denied("prometheus", "snapshot save -")
	k.denied("backup", "snapshot restore --no-backup")
}

func checkSecondRelease(k *kubelet) {
	k.t.Log("a second release in the namespace, with the same CA")
	k.must(http.MethodPost, core+"configmaps",
		fmt.Sprintf("{metadata: {name: bundle}, data: {ca.crt: %q}}", k.secrets["lockd-ca"]["ca.crt"]))
	k.deploy("install second " + chart + " -f testdata/everything.yaml")
	k.rolledOut("other")
	k.jobsSucceed()
	k.denied("admin", "members transfer --endpoints other.lockd:7600")
	require.True(k.t, k.secrets["other-client-app"] == nil, "an application that is null has a certificate")
	for name, nodes := range map[string]string{"lockd": three, "other": "other-0 other-1 other-2 other-3 other-4"} {
		k.scrape(name, nodes)
		policy := get[networkingv1.NetworkPolicy](k.controlPlane, networking+"networkpolicies/"+name).Spec
		for _, selector := range []map[string]string{
			get[corev1.Service](k.controlPlane, core+"services/"+name).Spec.Selector,
			policy.PodSelector.MatchLabels,
			policy.Ingress[0].From[0].PodSelector.MatchLabels,
		} {
			require.True(k.t, strings.Join(k.selected(selector), " ") == nodes, fmt.Sprint(selector, " is not ", nodes))
		}
		admitted := k.selected(policy.Ingress[1].From[0].PodSelector.MatchLabels)
		require.True(k.t, strings.HasPrefix(strings.Join(admitted, " "), nodes+" "+name+"-backup-"), fmt.Sprint(admitted))
	}
	k.helm("uninstall second")
}

func checkPolicyChange(k *kubelet) {
	k.t.Log("a new application")
	k.deploy(upgrade + "applications.billing.rules[0].prefix=billing/,applications.billing.rules[0].rights={acquire}")
	k.await("billing gets a lock", func() bool {
		_, ok := k.client("billing", "run billing/x -- lockd version")
		return ok
	})
	k.denied("billing", "run app/x -- lockd version")
}

func checkScaling(k *kubelet) {
	k.t.Log("five nodes, and three again")
	notes := k.deploy(upgrade + "replicas=5")
	k.await("the new nodes are live", func() bool {
		return !slices.ContainsFunc([]*container{k.containers["lockd-3"], k.containers["lockd-4"]}, func(c *container) bool {
			return c == nil || !k.passes(c, c.pod.Spec.Containers[0].LivenessProbe)
		})
	})
	for line := range strings.Lines(notes) {
		if node, is := strings.CutPrefix(line, "  lockd members add "); is {
			k.allowed("admin", "members add "+node)
		}
	}
	k.rolledOut("lockd")
	out, err := k.tryHelm(upgrade + "replicas=3")
	require.True(k.t, err != nil && strings.Contains(out, "scaleDownFrom=5"), out)
	k.allowed("admin", "members remove lockd-4")
	k.allowed("admin", "members remove lockd-3")
	notes = k.deploy(upgrade + "replicas=3,scaleDownFrom=5")
	require.True(k.t, strings.Contains(notes, "delete pvc data-lockd-3 data-lockd-4\n"), notes)
	k.rolledOut("lockd")
}

// After the CA's renewal, some Secrets have the old CA for weeks, and others the new one.
func checkRenewal(k *kubelet) {
	k.t.Log("renewals")
	key := k.secrets["lockd-cluster-key"]["tls.key"]
	for _, name := range []string{"ca", "cluster-key", "client-admin", "node-0"} {
		k.renew("lockd-" + name)
	}
	require.True(k.t, bytes.Equal(key, k.secrets["lockd-cluster-key"]["tls.key"]), "the cluster key has changed")
	require.True(k.t, !bytes.Equal(k.secrets["lockd-node-0"]["ca.crt"], k.secrets["lockd-node-1"]["ca.crt"]),
		"the Secrets have the same CA")
	renewed, _ := pem.Decode(k.secrets["lockd-node-0"]["tls.crt"])
	k.await("the node presents its new certificate", func() (presented bool) {
		k.fetch(k.containers["lockd-0"].url("https", "lockd", "/healthz"), &tls.Config{
			InsecureSkipVerify: true,
			VerifyConnection: func(s tls.ConnectionState) error {
				presented = bytes.Equal(s.PeerCertificates[0].Raw, renewed.Bytes)
				return nil
			},
		})
		return presented
	})
	k.scrape("lockd", three)
	k.allowed("admin", "status --endpoints lockd-1.lockd-nodes.lockd.svc:7600")
}

func uninstall(k *kubelet) {
	k.helm("uninstall lockd")
	k.await("the nodes are deleted", func() bool {
		return k.selected(map[string]string{"app.kubernetes.io/component": "node"}) == nil
	})
	for _, name := range []string{"data-lockd-0", "lockd-backups"} {
		claim := get[corev1.PersistentVolumeClaim](k.controlPlane, core+"persistentvolumeclaims/"+name)
		require.True(k.t, claim.DeletionTimestamp == nil, name+" is deleted")
	}
}

func checkReinstall(k *kubelet) {
	k.t.Log("uninstalling keeps the state")
	uninstall(k)
	k.deploy(install)
	k.rolledOut("lockd")
	var lock struct{ Holders []any }
	require.NoError(k.t, json.Unmarshal([]byte(k.allowed("admin", "show held --json")), &lock))
	require.True(k.t, len(lock.Holders) == 1, "the hold has ended")
	k.jobsSucceed()
}

func checkRestore(k *kubelet) {
	k.t.Log("all disks are lost")
	backups := k.backUp()
	require.True(k.t, len(backups) == 2, fmt.Sprint("want two backups: ", backups))
	uninstall(k)
	for node := range strings.FieldsSeq(three) {
		require.NoError(k.t, os.RemoveAll(k.dir+"/data-"+node))
	}
	k.deploy(install + ",awaitBackup=true")
	k.await("the nodes wait for the backup", func() bool {
		return !slices.ContainsFunc(strings.Fields(three), func(name string) bool {
			c, config := k.containers[name], &tls.Config{InsecureSkipVerify: true}
			return c == nil || !strings.Contains(k.fetch(c.url("https", "lockd", "/readyz"), config), "snapshot restore")
		})
	})
	// No node is ready, so the Service leads nowhere.
	k.allowed("admin", "snapshot restore --endpoints lockd-0.lockd-nodes.lockd.svc:7600 --clients-stopped /backups/"+
		filepath.Base(backups[1]))
	k.rolledOut("lockd")
	k.deploy(upgrade + "awaitBackup=false")
	k.rolledOut("lockd")
	value := k.allowed("app", "run app/x -- lockd value app/x")
	require.True(k.t, strings.Contains(value, "precious"), "the value is "+value)
	require.True(k.t, slices.Equal(k.backUp()[:2], backups), "the lost cluster's backups are deleted")
}
