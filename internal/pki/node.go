package pki

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
)

// nodeRole, followed by the node ID, is the URI that marks a node certificate.
const nodeRole = "lockd:node:"

// nodeDomain, after the node ID, is a DNS name that does the same, for issuers that cannot write a
// URI, such as Helm. The domain is reserved (RFC 6761), so no host's certificate has such a name.
const nodeDomain = ".node.lockd.invalid"

// NodeID returns the node ID in a certificate, or an error if it is not a node certificate.
func NodeID(c *x509.Certificate) (string, error) {
	for _, uri := range c.URIs {
		if id, ok := strings.CutPrefix(uri.String(), nodeRole); ok && id != "" {
			return id, nil
		}
	}
	for _, name := range c.DNSNames {
		if id, ok := strings.CutSuffix(name, nodeDomain); ok && id != "" {
			return id, nil
		}
	}
	return "", fmt.Errorf("the certificate of %s is not for a node: it has no URI %sID or DNS name ID%s",
		nameOf(c), nodeRole, nodeDomain)
}

// CheckNode returns an error unless the certificate belongs to the node with the given ID.
func CheckNode(c *x509.Certificate, id string) error {
	named, err := NodeID(c)
	if err == nil && named != id {
		err = fmt.Errorf("the certificate is for node %s, not for node %s", named, id)
	}
	return err
}

// IsHostName reports whether a certificate can carry a lowercase name as an ordinary host's. That
// excludes wildcards, and the names that mark a node.
func IsHostName(name string) bool {
	const nameSizeMax, labelSizeMax = 253, 63 // RFC 1035
	for label := range strings.SplitSeq(name, ".") {
		// Underscores are not standard, but Compose's names have them.
		if label == "" || len(label) > labelSizeMax || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return false
		}
	}
	return len(name) <= nameSizeMax && !strings.HasSuffix(name, nodeDomain)
}

// ALPN protocol names.
const (
	ProtocolNode = "lockd-node"
	ProtocolHTTP = "http/1.1"
	ProtocolGRPC = "h2"
)

// IsNode reports whether the peer claims to be a node.
func IsNode(hello *tls.ClientHelloInfo) bool {
	return slices.Contains(hello.SupportedProtos, ProtocolNode)
}

// nameOf returns a human-readable name for a certificate's subject.
func nameOf(c *x509.Certificate) string {
	if c.Subject.CommonName != "" {
		return c.Subject.CommonName
	}
	return c.Subject.String()
}
