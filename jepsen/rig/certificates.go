//go:build linux

package rig

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/lockd-io/lockd/transport/certs"
)

// A trust is the authority of a rig, and the files that nodes and clients read.
type trust struct {
	dir       string
	issued    int // directories that were made in dir
	authority *certs.CA
	nodes     []certs.Files // as Rig.Nodes
	client    certs.Files
}

// Encrypt gives all nodes and clients certificates, so that they speak TLS. Call it before Start.
func (r *Rig) Encrypt() (err error) {
	r.trust = &trust{dir: filepath.Join(r.dir, "certificates")}
	if r.trust.authority, err = certs.NewCA(certs.Days(9)); err != nil {
		return err
	}
	for _, n := range r.Nodes {
		f, err := r.trust.issue(r.trust.authority, n)
		if err != nil {
			return err
		}
		r.trust.nodes = append(r.trust.nodes, f)
		n.args = append(n.args, "--tls-ca", f.CA, "--tls-cert", f.Cert, "--tls-key", f.Key)
	}
	r.trust.client, err = r.trust.issue(r.trust.authority, nil)
	return err
}

// Embedding returns the address at which a client can run a node in its process, the file with the key of the cluster, and a certificate for
// that node. It needs Encrypt.
func (r *Rig) Embedding(id string) (address, key string, files certs.Files, err error) {
	n := &Node{ID: id, Address: r.ClientsHost() + ":" + port}
	files, err = r.trust.issue(r.trust.authority, n)
	return n.Address, filepath.Join(r.dir, "key"), files, err
}

// issue writes a certificate for a node into a new directory; nil is for the clients.
func (t *trust) issue(by *certs.CA, n *Node) (certs.Files, error) {
	var p certs.Pair
	var err error
	if n == nil {
		p, err = by.Client("clients", certs.Days(1))
	} else {
		host, _, _ := strings.Cut(n.Address, ":")
		p, err = by.Node(n.ID, []string{host}, certs.Days(1))
	}
	if err != nil {
		return certs.Files{}, err
	}
	t.issued++
	return p.Save(filepath.Join(t.dir, fmt.Sprint(t.issued)), by)
}

// replaceAll moves new certificates of an authority over those of all nodes and clients.
func (r *Rig) replaceAll(by *certs.CA) error {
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

// trustOnly replaces the authorities that nodes and clients trust.
func (t *trust) trustOnly(all ...*certs.CA) (err error) {
	var text []byte
	for _, a := range all {
		text = append(text, a.Cert...)
	}
	for _, f := range append([]certs.Files{t.client}, t.nodes...) {
		err = errors.Join(err, os.WriteFile(f.CA+".new", text, 0o600), os.Rename(f.CA+".new", f.CA))
	}
	return err
}
