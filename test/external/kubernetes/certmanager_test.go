//go:build root && external && long

package kubernetes

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// TestCertManager runs the chart with the Secrets that its Certificates specify. The test issues
// them itself, because no image of cert-manager can be pulled here.
func TestCertManager(t *testing.T) {
	o := newOperator(t)
	m := &certManager{T: t, resources: make(map[string]resource), issued: make(map[string]keyPair)}
	rendered := o.run("helm template lockd " + chart + " -a cert-manager.io/v1 " +
		"--set tls.certManager.enabled=true,replicas=5,podAntiAffinityPreset=soft")
	objects := m.take(strings.Split(rendered, "\n---\n"))
	objects = append(objects, m.issue("lockd-ca"))
	for _, r := range m.resources {
		if r.Kind == "Certificate" && !r.Spec.IsCA {
			objects = append(objects, m.issue(r.Metadata.Name))
		}
	}
	o.apply(objects...)
	o.run(rollout)
	o.runExample()
	o.checkKeys(secret("lockd-node-1", "tls.key"))

	// After the CA's renewal, some Secrets have the old CA for weeks, and others the new one.
	o.apply(m.issue("lockd-ca"), m.issue("lockd-cluster-key"), m.issue("lockd-node-1"))
	o.run("kubectl annotate pod lockd-1 changed=certificate") // updates its files sooner
	o.await("kubectl logs lockd-1 | grep 'loaded changed files'")
	o.run("kubectl delete pod lockd-1\n" + rollout)
	o.await("kubectl wait --for=condition=ready pod/lockd-1")
}

// A resource is a Certificate or an Issuer.
type resource struct {
	Kind     string
	Metadata struct{ Name string }
	Spec     struct {
		SecretName, CommonName, Duration    string
		IsCA                                bool
		DNSNames, IPAddresses, URIs, Usages []string
		PrivateKey                          struct{ RotationPolicy string }
		IssuerRef                           struct{ Name string }
		CA                                  *struct{ SecretName string } // nil for a self-signed Issuer
	}
}

type keyPair struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

type certManager struct {
	*testing.T
	resources map[string]resource // by KIND/NAME
	issued    map[string]keyPair  // by Secret
}

// take keeps cert-manager's resources, and returns the other objects.
func (m *certManager) take(objects []string) (others []string) {
	for _, object := range objects {
		if !strings.Contains(object, "apiVersion: cert-manager.io/v1\n") {
			others = append(others, object)
			continue
		}
		var fields any
		var r resource
		require.NoError(m, yaml.Unmarshal([]byte(object), &fields))
		require.NoError(m, json.Unmarshal(encode(m.T, fields), &r))
		m.resources[r.Kind+"/"+r.Metadata.Name] = r
	}
	return others
}

// issue issues or renews a Certificate, and returns its Secret.
func (m *certManager) issue(name string) string {
	c := m.resources["Certificate/"+name]
	own, renews := m.issued[c.Spec.SecretName]
	var err error
	if !renews || c.Spec.PrivateKey.RotationPolicy != "Never" {
		own.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		require.NoError(m, err)
	}
	own.certificate = m.template(c)
	signer := own
	if ca := m.resources["Issuer/"+c.Spec.IssuerRef.Name].Spec.CA; ca != nil {
		signer = m.issued[ca.SecretName]
	}
	own.certificate.Raw, err = x509.CreateCertificate(rand.Reader, own.certificate, signer.certificate, own.key.Public(),
		signer.key)
	require.NoError(m, err)
	key, err := x509.MarshalPKCS8PrivateKey(own.key)
	require.NoError(m, err)
	m.issued[c.Spec.SecretName] = own
	data := encode(m.T, map[string][]byte{
		"ca.crt":  pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signer.certificate.Raw}),
		"tls.crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: own.certificate.Raw}),
		"tls.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	})
	return fmt.Sprintf("{apiVersion: v1, kind: Secret, metadata: {name: %s}, data: %s}", c.Spec.SecretName, data)
}

func (m *certManager) template(c resource) *x509.Certificate {
	duration, err := time.ParseDuration(c.Spec.Duration)
	require.NoError(m, err)
	template := &x509.Certificate{
		NotBefore: time.Now(), NotAfter: time.Now().Add(duration), DNSNames: c.Spec.DNSNames,
		BasicConstraintsValid: true, IsCA: c.Spec.IsCA, KeyUsage: x509.KeyUsageDigitalSignature,
	}
	template.Subject.CommonName = c.Spec.CommonName
	if c.Spec.IsCA {
		template.KeyUsage |= x509.KeyUsageCertSign
	}
	for _, address := range c.Spec.IPAddresses {
		template.IPAddresses = append(template.IPAddresses, net.ParseIP(address))
	}
	for _, text := range c.Spec.URIs {
		uri, err := url.Parse(text)
		require.NoError(m, err)
		template.URIs = append(template.URIs, uri)
	}
	for _, usage := range c.Spec.Usages {
		switch usage {
		case "server auth":
			template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
		case "client auth":
			template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
		}
	}
	return template
}
