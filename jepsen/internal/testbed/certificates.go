//go:build linux

package testbed

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/test/kit/launcher"
)

// A trust holds a rig's CA and the certificate files of its nodes and clients.
type trust struct {
	dir    string
	issued int // directories created in dir
	ca     *pki.CA
	nodes  []certs.Files // parallel to Rig.Nodes
	client certs.Files
}

// Encrypt issues certificates to all nodes and clients and enables TLS. Call it before Start.
func (r *Rig) Encrypt() (err error) {
	r.trust = &trust{dir: filepath.Join(r.disks, "certificates")}
	if r.trust.ca, err = pki.NewCA(pki.Days(9)); err != nil {
		return err
	}
	for _, n := range r.Nodes {
		f, err := r.trust.issue(r.trust.ca, n)
		if err != nil {
			return err
		}
		r.trust.nodes = append(r.trust.nodes, f)
		n.Args = append(n.Args, "--tls-ca", f.CA, "--tls-cert", f.Cert, "--tls-key", f.Key)
	}
	r.trust.client, err = r.trust.issue(r.trust.ca, nil)
	return err
}

// Embedding returns the address, cluster key file and certificate with which a client can run an
// embedded node. It requires Encrypt.
func (r *Rig) Embedding(id string) (address, key string, files certs.Files, err error) {
	n := &Node{Node: &launcher.Node{ID: id, Address: r.ClientsHost() + ":" + port}}
	files, err = r.trust.issue(r.trust.ca, n)
	return n.Address, filepath.Join(r.disks, "key"), files, err
}

// issue writes a certificate for n, or for the clients if n is nil, to a new directory.
func (t *trust) issue(by *pki.CA, n *Node) (certs.Files, error) {
	var p pki.Pair
	var err error
	if n == nil {
		p, err = by.Client("clients", pki.Days(1))
	} else {
		host, _, _ := strings.Cut(n.Address, ":")
		// Some clients connect through a relay on loopback.
		p, err = by.Node(n.ID, []string{host, "127.0.0.1"}, pki.Days(1))
	}
	if err != nil {
		return certs.Files{}, err
	}
	t.issued++
	return certdir.Save(filepath.Join(t.dir, fmt.Sprint(t.issued)), p, by)
}

// replaceAll replaces the certificates of all nodes and clients with new ones from a CA.
func (r *Rig) replaceAll(by *pki.CA) error {
	move := func(n *Node, to certs.Files) error {
		f, err := r.trust.issue(by, n)
		if err != nil {
			return err
		}
		return errors.Join(os.Rename(f.Cert, to.Cert), os.Rename(f.Key, to.Key))
	}
	err := move(nil, r.trust.client)
	for i, n := range r.Nodes {
		err = errors.Join(err, move(n, r.trust.nodes[i]))
	}
	return err
}

// trustOnly sets the CAs that nodes and clients trust.
func (t *trust) trustOnly(all ...*pki.CA) (err error) {
	var text []byte
	for _, a := range all {
		text = append(text, a.Cert...)
	}
	for _, f := range append([]certs.Files{t.client}, t.nodes...) {
		err = errors.Join(err, os.WriteFile(f.CA+".new", text, 0o600), os.Rename(f.CA+".new", f.CA))
	}
	return err
}
