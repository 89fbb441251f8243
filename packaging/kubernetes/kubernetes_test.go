// Package kubernetes checks the manifests and the chart without running a pod: Kubernetes' types
// know every field, and cross-references match. With the tag external, it renders the chart, and
// generates the manifests from it. With root as well, a real API server validates it. The tests in
// test/external/kubernetes run both on a kubelet.
package kubernetes

import (
	"os"
	"slices"
	"strings"
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/json"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
)

// manifests are what kubectl apply -k sends.
type manifests struct {
	config     *corev1.ConfigMap
	nodes      *appsv1.StatefulSet
	services   []*corev1.Service
	disruption *policyv1.PodDisruptionBudget
	guard      *admissionv1.ValidatingAdmissionPolicy
	binding    *admissionv1.ValidatingAdmissionPolicyBinding
}

func (m *manifests) pod() *corev1.PodSpec         { return &m.nodes.Spec.Template.Spec }
func (m *manifests) container() *corev1.Container { return &m.pod().Containers[0] }

// decode rejects fields that Kubernetes does not know.
func decode(t *testing.T, text []byte) runtime.Object {
	t.Helper()
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{appsv1.AddToScheme, batchv1.AddToScheme, corev1.AddToScheme,
		networkingv1.AddToScheme, policyv1.AddToScheme, admissionv1.AddToScheme} {
		if err := add(scheme); err != nil {
			t.Fatal(err)
		}
	}
	object, _, err := json.NewSerializerWithOptions(json.DefaultMetaFactory, scheme, scheme,
		json.SerializerOptions{Yaml: true, Strict: true}).Decode(text, nil, nil)
	if err != nil {
		t.Fatalf("%v in:\n%s", err, text)
	}
	return object
}

func read(t *testing.T) *manifests {
	t.Helper()
	built, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(filesys.MakeFsOnDisk(), ".")
	if err != nil {
		t.Fatal(err)
	}
	m := new(manifests)
	for _, resource := range built.Resources() {
		text, err := resource.AsYAML()
		if err != nil {
			t.Fatal(err)
		}
		switch object := decode(t, text).(type) {
		case *appsv1.StatefulSet:
			m.nodes = object
		case *corev1.Service:
			m.services = append(m.services, object)
		case *policyv1.PodDisruptionBudget:
			m.disruption = object
		case *admissionv1.ValidatingAdmissionPolicy:
			m.guard = object
		case *admissionv1.ValidatingAdmissionPolicyBinding:
			m.binding = object
		case *corev1.ConfigMap:
			m.config = object
		case *batchv1.CronJob, *corev1.PersistentVolumeClaim, *corev1.ServiceAccount, *networkingv1.NetworkPolicy:
		default:
			t.Errorf("%T is not expected", object)
		}
	}
	if m.nodes == nil || len(m.services) != 4 || m.disruption == nil || m.config == nil ||
		m.guard == nil || m.binding == nil {
		t.Fatalf("something is missing: %+v", m)
	}
	return m
}

// Every selector matches the node pods.
func TestSelectors(t *testing.T) {
	m := read(t)
	selectors := map[string]*metav1.LabelSelector{
		"nodes": m.nodes.Spec.Selector, "disruption": m.disruption.Spec.Selector,
		"guard": m.guard.Spec.MatchConstraints.ObjectSelector, "binding": m.binding.Spec.ParamRef.Selector,
	}
	for _, s := range m.services {
		selectors[s.Name] = &metav1.LabelSelector{MatchLabels: s.Spec.Selector}
		if s.Name != m.nodes.Name { // a node's own Service
			if pod := s.Spec.Selector[appsv1.StatefulSetPodNameLabel]; pod != s.Name || !s.Spec.PublishNotReadyAddresses {
				t.Errorf("service %s selects the pod %q; want its own, even before it is ready", s.Name, pod)
			}
			delete(s.Spec.Selector, appsv1.StatefulSetPodNameLabel) // the controller adds that label
		}
	}
	for _, term := range m.pod().Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution {
		selectors[term.TopologyKey] = term.LabelSelector
	}
	for _, spread := range m.pod().TopologySpreadConstraints {
		selectors[spread.TopologyKey] = spread.LabelSelector
	}
	if len(selectors) != 10 {
		t.Errorf("got %d selectors; want 10", len(selectors))
	}
	for name, s := range selectors {
		selector, err := metav1.LabelSelectorAsSelector(s)
		if err != nil || selector.Empty() || !selector.Matches(labels.Set(m.nodes.Spec.Template.Labels)) {
			t.Errorf("%s does not select the pods: %v %v", name, selector, err)
		}
	}
}

// Services and probes use ports that the container exposes.
func TestPorts(t *testing.T) {
	m := read(t)
	has := func(name string, number int32, protocol corev1.Protocol) bool {
		return slices.ContainsFunc(m.container().Ports, func(p corev1.ContainerPort) bool {
			return p.Name == name && (number == 0 || p.ContainerPort == number) && p.Protocol == protocol
		})
	}
	for _, s := range m.services {
		for _, p := range s.Spec.Ports {
			if !has(p.TargetPort.StrVal, p.Port, p.Protocol) {
				t.Errorf("service %s: the pods have no port %+v", s.Name, p)
			}
		}
	}
	for _, p := range []*corev1.Probe{m.container().StartupProbe, m.container().ReadinessProbe,
		m.container().LivenessProbe} {
		if !has(p.HTTPGet.Port.StrVal, 0, "") {
			t.Errorf("the pods have no port for the probe of %s", p.HTTPGet.Path)
		}
	}
}

// Each mount has a volume, and data that must outlive the pod is on a persistent one.
func TestVolumes(t *testing.T) {
	m := read(t)
	job, is := decode(t, file(t, "job.yaml")).(*batchv1.Job)
	if !is {
		t.Fatal("job.yaml has no job")
	}
	volumes := func(p *corev1.PodSpec) (names []string) {
		for _, v := range p.Volumes {
			names = append(names, v.Name)
		}
		return names
	}
	disk := m.nodes.Spec.VolumeClaimTemplates[0].Name
	for _, v := range m.container().VolumeMounts {
		if v.Name != disk && !slices.Contains(volumes(m.pod()), v.Name) {
			t.Errorf("no volume %s", v.Name)
		}
		if data := argument(t, m, "--data-dir"); strings.HasPrefix(data, v.MountPath+"/") != (v.Name == disk) {
			t.Errorf("the data in %s, and %s at %s", data, v.Name, v.MountPath)
		}
	}
	for _, v := range job.Spec.Template.Spec.Containers[0].VolumeMounts {
		if !slices.Contains(volumes(&job.Spec.Template.Spec), v.Name) {
			t.Errorf("job.yaml: no volume %s", v.Name)
		}
	}
	if image := job.Spec.Template.Spec.Containers[0].Image; image != m.container().Image {
		t.Errorf("job.yaml has %s, the nodes %s", image, m.container().Image)
	}
}

func file(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// argument returns the value of a flag in the pods' arguments.
func argument(t *testing.T, m *manifests, flag string) string {
	t.Helper()
	for _, arg := range m.container().Args {
		if value, is := strings.CutPrefix(arg, flag+"="); is {
			return value
		}
	}
	t.Fatalf("no %s", flag)
	return ""
}
