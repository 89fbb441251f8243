//go:build root && external

package kubernetes

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/lockd-io/lockd/internal/testing/require"
)

const clientPod = `
spec:
  securityContext: {fsGroup: 65532}
  containers:
    - env:
        - {name: LOCKD_ENDPOINTS, value: "lockd.lockd:7600"}
        - {name: LOCKD_CA, value: /secret/ca.crt}
        - {name: LOCKD_CERT, value: /secret/tls.crt}
        - {name: LOCKD_KEY, value: /secret/tls.key}
      volumeMounts: [{name: secret, mountPath: /secret}, {name: backups, mountPath: /backups}]
  volumes:
    - {name: secret, secret: {secretName: lockd-client-%s, defaultMode: 0440}}
    - {name: backups, persistentVolumeClaim: {claimName: lockd-backups}}
`

// client runs a lockd command as one of the identities of the release "lockd".
func (k *kubelet) client(identity, args string) (output string, ok bool) {
	k.t.Helper()
	var pod corev1.Pod
	require.NoError(k.t, yaml.Unmarshal(fmt.Appendf(nil, clientPod, identity), &pod))
	pod.Spec.Containers[0].Args = strings.Fields(args)
	c := k.newContainer(pod, k.clients)
	require.True(k.t, k.project(c), identity+" has no Secret")
	k.start(c)
	k.await(args, func() bool { return !c.Running() })
	return c.Output(), c.Cmd.ProcessState.Success()
}

func (k *kubelet) allowed(identity, args string) string {
	k.t.Helper()
	out, ok := k.client(identity, args)
	require.True(k.t, ok, identity+": "+args+": "+out)
	return out
}

func (k *kubelet) denied(identity, args string) {
	k.t.Helper()
	if out, ok := k.client(identity, args); ok || !strings.Contains(out, " needs ") {
		k.t.Errorf("%s: %s is not denied: %s", identity, args, out)
	}
}

// rolledOut waits as kubectl rollout status does.
func (k *kubelet) rolledOut(name string) {
	k.t.Helper()
	k.await("the rollout of "+name, func() bool {
		set := get[appsv1.StatefulSet](k.controlPlane, apps+"statefulsets/"+name)
		want, got := *set.Spec.Replicas, set.Status
		return got.ObservedGeneration == set.Generation && got.Replicas == want && got.UpdatedReplicas == want &&
			got.ReadyReplicas == want
	})
}

func (k *kubelet) jobsSucceed() {
	k.t.Helper()
	k.await("all jobs succeed", func() bool {
		pending := func(job batchv1.Job) bool { return job.Status.Succeeded == 0 }
		return !slices.ContainsFunc(list[batchv1.Job](k.controlPlane, batch+"jobs"), pending)
	})
}

// backUp runs the CronJob as kubectl create job --from does, and returns all backups, oldest first.
func (k *kubelet) backUp() []string {
	k.t.Helper()
	job := batchv1.Job{Spec: get[batchv1.CronJob](k.controlPlane, batch+"cronjobs/lockd-backup").Spec.JobTemplate.Spec}
	job.GenerateName = "manual-"
	k.must(http.MethodPost, batch+"jobs", job)
	k.jobsSucceed()
	backups, err := filepath.Glob(k.dir + "/lockd-backups/*.backup")
	require.NoError(k.t, err)
	return backups
}

type keyReference struct{ Name, Key string }

type podMonitor struct {
	Spec struct {
		Selector            metav1.LabelSelector
		PodMetricsEndpoints []struct {
			Scheme, Port, Path string
			TLSConfig          struct {
				ServerName string
				CA, Cert   struct{ Secret, ConfigMap keyReference }
				KeySecret  keyReference
			}
		}
	}
}

// scrape reads the metrics of a PodMonitor's targets, which must be exactly the given pods.
func (k *kubelet) scrape(name, pods string) {
	k.t.Helper()
	spec := get[podMonitor](k.controlPlane, monitoring+"podmonitors/"+name).Spec
	secret := func(r keyReference) []byte { return k.secrets[r.Name][r.Key] }
	var scraped []string
	for _, endpoint := range spec.PodMetricsEndpoints {
		from := endpoint.TLSConfig
		pair, err := tls.X509KeyPair(secret(from.Cert.Secret), secret(from.KeySecret))
		require.NoError(k.t, err)
		config := &tls.Config{ServerName: from.ServerName, RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
		config.RootCAs.AppendCertsFromPEM(secret(from.CA.Secret))
		config.RootCAs.AppendCertsFromPEM(k.configMaps[from.CA.ConfigMap.Name][from.CA.ConfigMap.Key])
		for _, pod := range k.selected(spec.Selector.MatchLabels) {
			require.True(k.t, slices.Contains(strings.Fields(pods), pod), name+" selects "+pod)
			metrics := k.fetch(k.containers[pod].url(endpoint.Scheme, endpoint.Port, endpoint.Path), config)
			require.True(k.t, strings.Contains(metrics, "\nlockd_leader "), pod+": "+metrics)
			scraped = append(scraped, pod)
		}
	}
	require.True(k.t, strings.Join(scraped, " ") == pods, fmt.Sprint(name, " scrapes ", scraped))
}
