//go:build root && external && long

package kubernetes

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/lockd-io/lockd/test/kit/markdown"
)

const (
	upgrade = "helm upgrade lockd " + chart + " --reuse-values "
	secrets = "kubectl get secrets -l app.kubernetes.io/name=lockd -o jsonpath={..data}"
	oneHost = "podAntiAffinityPreset: soft"
	forward = "kubectl port-forward pod/lockd-0 7600"
)

// TestChart installs the chart for one host, and then does what the guide describes.
func TestChart(t *testing.T) {
	importImages(t, map[string][]byte{"client": build(t, "./testdata/client")},
		map[string]image{"localhost/client:1": {Entrypoint: []string{"/client"}, User: "65532"}})
	o := newOperator(t)
	o.run("echo '" + oneHost + "' >my-values.yaml")
	o.timed("installation", "helm install lockd "+chart+" -f my-values.yaml\n"+rollout)
	disconnect := o.connect()
	o.runExample()
	o.checkKeys(secret("lockd-node-1", "tls.key"))
	o.checkRendering()
	o.run("lockd run app/value -- lockd value app/value --set precious")
	disconnect()

	o.apply(string(readFile(t, "testdata/client.yaml")))
	o.await("kubectl logs client | grep -q '^[0-9]* [0-9]*$'")
	o.upgrade()
	disconnect = o.connect()
	o.checkRights()
	o.scale()
	o.replaceVolume()
	token := o.checkClient("all changes", time.Time{})
	o.run("kubectl delete pod client")
	disconnect()

	o.restore(token)
}

// checkRendering does what Argo CD does. It renders the chart without access to the cluster,
// compares that with the cluster, and applies it.
func (o *operator) checkRendering() {
	type statefulSet struct {
		Spec struct {
			Claims []map[string]any `yaml:"volumeClaimTemplates"`
		}
	}
	const render = "helm template lockd " + chart + " --show-only templates/"
	var rendered, live statefulSet
	require.NoError(o, yaml.Unmarshal([]byte(o.run(render+"statefulset.yaml")), &rendered))
	require.NoError(o, yaml.Unmarshal([]byte(o.run("kubectl get statefulset/lockd -o yaml")), &live))
	delete(live.Spec.Claims[0], "status")
	if !reflect.DeepEqual(live, rendered) {
		o.Errorf("the claim template has drifted to %v; want %v", live, rendered)
	}

	before := o.run(secrets)
	o.refused(render+"secrets.yaml | kubectl apply -f -", "field is immutable")
	require.Equal(o, before, o.run(secrets), "applying another rendering has changed a Secret")
}

// upgrade replaces every pod while the client works.
func (o *operator) upgrade() {
	o.refused(upgrade+"--set tls.secretName=own", "certificates from another source")
	before, began := o.run(secrets), time.Now()
	o.timed("upgrade", upgrade+"--set image.tag=next,backup.keep=2\n"+rollout)
	o.checkClient("the upgrade", began)
	images := o.run("kubectl get pods -l app.kubernetes.io/component=node -o jsonpath={..spec.containers[*].image}")
	require.Equal(o, 3, strings.Count(images, ":next"), "not all pods have the new image: "+images)
	require.Equal(o, before, o.run(secrets), "the upgrade has changed a Secret")
}

// checkClient checks that the client has had no error, that its holds have not overlapped, and that
// their tokens have risen. It logs the longest pause since a time, and returns the last token.
func (o *operator) checkClient(during string, since time.Time) (last uint64) {
	o.Helper()
	// A grant after this moment shows that the client has survived.
	o.await(fmt.Sprintf(`kubectl logs client --tail=1 | awk '{exit $2 ~ /^[0-9]+$/ && $2 < %d}'`, time.Now().UnixNano()))
	var previous time.Time
	var gap time.Duration
	lines := 0
	for line := range strings.Lines(o.run("kubectl logs client")) {
		var token uint64
		var nanos int64
		if _, err := fmt.Sscan(line, &token, &nanos); err != nil {
			o.Fatalf("the client printed %q; want no error", line)
		}
		if begins := lines%2 == 0; begins && token <= last || !begins && token != last {
			o.Fatalf("line %d has the token %d, after %d; want one hold at a time, with rising tokens", lines+1, token, last)
		}
		at := time.Unix(0, nanos)
		if lines > 0 && at.After(since) {
			gap = max(gap, at.Sub(previous))
		}
		last, previous = token, at
		lines++
	}
	o.Logf("the longest pause during %s: %.2f s (%d grants so far)", during, gap.Seconds(), lines/2)
	return last
}

// checkRights adds an application, and checks that each identity has only its own rights.
func (o *operator) checkRights() {
	o.run(upgrade + "--set 'applications.billing.rules[0].prefix=billing/,applications.billing.rules[0].rights={acquire}'")
	as := func(identity string) string {
		name := "lockd-client-" + identity
		o.run(secret(name, "tls.crt") + " >client.crt\n" + secret(name, "tls.key") + " >client.key")
		return "LOCKD_CERT=client.crt LOCKD_KEY=client.key "
	}
	o.run("kubectl annotate pods -l app.kubernetes.io/component=node changed=policy") // updates their files sooner
	o.await(as("billing") + "lockd run billing/x -- true")
	for _, identity := range []string{"app", "backup", "prometheus"} {
		env := as(identity)
		o.refused(env+"lockd run billing/x -- true", " needs ")
		o.refused(env+"lockd members transfer", " needs ")
	}
	o.refused(as("app")+"lockd snapshot save -", " needs ")
	as("prometheus") // with the PodMonitor's settings
	o.expect(`curl -sS --noproxy '*' --cacert $LOCKD_CA --cert client.crt --key client.key \
		--resolve lockd.lockd:7600:127.0.0.1 https://lockd.lockd:7600/metrics`, "\nlockd_leader ")
}

// scale goes to five nodes and back, with the commands of the notes. No running node restarts.
func (o *operator) scale() {
	const identify = "kubectl get pods lockd-0 lockd-1 lockd-2 -o jsonpath='{..uid} {..restartCount}'"
	before := o.run(identify)
	notes := o.run(upgrade + "--set replicas=5")
	o.timed("adding two nodes", o.commands(notes, "once you add them:", "If lockd's")+rollout)
	o.refused(upgrade+"--set replicas=3", "scaleDownFrom=5")
	o.run("lockd members remove lockd-4\nlockd members remove lockd-3")
	notes = o.run(upgrade + "--set replicas=3,scaleDownFrom=5")
	o.run(o.commands(notes, "removed nodes' volumes:", "If lockd's") + rollout)
	require.Equal(o, before, o.run(identify), "scaling has restarted a node")
}

func (o *operator) replaceVolume() {
	o.timed("replacing a volume", o.section("Replace a lost volume")+rollout)
	o.await("lockd doctor")
}

// restore saves a backup, erases all nodes, and restores it. token is one of the old cluster's.
func (o *operator) restore(token uint64) {
	o.awaitJobs()
	o.run("kubectl create job --from=cronjob/lockd-backup manual")
	o.awaitJobs()
	o.timed("copying the backups", o.section("Copy the backups"))
	backups := strings.Fields(o.run("ls backups/*.backup"))
	require.Len(o, backups, 2, "want the newest two of three backups")

	reinstall := markdown.Read(o.T, guide).Section("Restore a backup").Samples("")[0]
	o.run(reinstall)
	o.await("kubectl get pod lockd-0 -o jsonpath={..started} | grep true")
	disconnect := o.forward(forward) // with the old cluster's certificate
	o.await("lockd status 2>&1 | grep 'until a backup is restored'")
	o.timed("the restore", "lockd snapshot restore "+backups[1]+" --longest-ttl 10s\n"+rollout)
	disconnect()
	o.run("helm upgrade lockd " + chart + " -f my-values.yaml --set awaitBackup=false\n" + rollout)
	o.connect()
	o.expect("lockd value app/value", "precious")
	o.run(fmt.Sprintf(`lockd run app/contended -- sh -c 'test $LOCKD_TOKEN -gt %d'`, token))
	o.awaitJobs()
}

// TestPlainManifests starts the manifests with the guide's own certificates.
func TestPlainManifests(t *testing.T) {
	o := newOperator(t)
	o.run(o.section("Use your own certificates"))
	o.run(`cp -rL packaging/kubernetes one-host
		sed -i '/^      affinity:/,/^      topologySpread/{/topologySpread/!d}' one-host/statefulset.yaml
		kubectl apply -k one-host`)
	o.run(rollout)
	o.run("kubectl create job --from=cronjob/lockd-backup manual")
	o.runExample()
	o.checkKeys("cat secret/lockd-1-key.pem")
}
