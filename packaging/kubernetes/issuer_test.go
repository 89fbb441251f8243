//go:build root && external

package kubernetes

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/http"
	"net/url"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lockd-io/lockd/internal/testing/require"
)

// A certificate is a Certificate resource. cert-manager does not run here, so the test issues them.
type certificate struct {
	Spec struct {
		SecretName, CommonName              string
		IsCA                                bool
		Duration                            metav1.Duration
		DNSNames, IPAddresses, URIs, Usages []string
		PrivateKey                          struct{ RotationPolicy string }
		IssuerRef                           struct{ Name string }
	}
}

type issuer struct {
	Spec struct{ CA *struct{ SecretName string } } // nil for a self-signed one
}

// issueMissing creates the Secrets of new certificates. It relies on a CA's name sorting first.
func (k *kubelet) issueMissing() {
	for _, c := range list[certificate](k.controlPlane, certManager+"certificates") {
		if k.secrets[c.Spec.SecretName] == nil {
			k.must(http.MethodPost, core+"secrets", k.issue(c))
		}
	}
}

// renew replaces one certificate. Like cert-manager, it does not reissue what a CA has signed.
func (k *kubelet) renew(name string) {
	secret := k.issue(get[certificate](k.controlPlane, certManager+"certificates/"+name))
	k.must(http.MethodPut, core+"secrets/"+secret.Name, secret)
}

func (k *kubelet) issue(c certificate) (secret corev1.Secret) {
	secret.Name = c.Spec.SecretName
	var key crypto.Signer
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(k.t, err)
	if k.secrets[secret.Name] != nil && c.Spec.PrivateKey.RotationPolicy == "Never" {
		_, key = k.keyPair(secret.Name)
	}
	template := k.template(c)
	parent, signer := template, key
	if ca := get[issuer](k.controlPlane, certManager+"issuers/"+c.Spec.IssuerRef.Name).Spec.CA; ca != nil {
		parent, signer = k.keyPair(ca.SecretName)
	}
	template.Raw, err = x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	require.NoError(k.t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(k.t, err)
	secret.Data = files{
		"ca.crt":  pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: parent.Raw}),
		"tls.crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: template.Raw}),
		"tls.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}
	k.secrets[secret.Name] = secret.Data
	return secret
}

func (k *kubelet) keyPair(secret string) (*x509.Certificate, crypto.Signer) {
	pair, err := tls.X509KeyPair(k.secrets[secret]["tls.crt"], k.secrets[secret]["tls.key"])
	require.NoError(k.t, err, secret)
	return pair.Leaf, pair.PrivateKey.(crypto.Signer)
}

func (k *kubelet) template(c certificate) *x509.Certificate {
	template := &x509.Certificate{
		NotBefore: time.Now(), NotAfter: time.Now().Add(c.Spec.Duration.Duration), DNSNames: c.Spec.DNSNames,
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
		require.NoError(k.t, err)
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

// deploy runs helm, and issues the certificates that it has requested.
func (k *kubelet) deploy(args string) (notes string) {
	k.t.Helper()
	notes = k.helm(args)
	k.sync()
	k.issueMissing()
	return notes
}
