// Package clientcerts tracks when clients' certificates expire. Each node records its handshakes in
// a Table, and InUse combines all nodes' records, because a client can present its old certificate
// to one node and its new one to another. Nothing is stored or replicated.
package clientcerts

import (
	"crypto/x509"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/expiry"
	"github.com/lockd-io/lockd/lockapi/admin"
)

const (
	// clientsMax and nameSizeMax keep a node's records within one frame of a health report.
	clientsMax  = 512
	nameSizeMax = 100
	// automatedNotice is the notice of a certificate that lasts nine days. No operator renews such
	// a certificate by hand, and connections often outlive it, so an open one proves nothing.
	automatedNotice = 3 * 24 * time.Hour
	// A rejected client retries many times per second. Each is logged once per logInterval, and at
	// most logsMax in all.
	logInterval = time.Hour
	logsMax     = 60
)

// A Table records the certificates that clients present to one node. The zero value is ready to
// use, and it is safe for concurrent use.
type Table struct {
	mu          sync.Mutex // guards the fields below, all records and all Conns
	records     map[client]*record
	logged      map[client]bool
	loggedSince time.Time
}

// A client includes its host, because renewing one host's certificate does not help the other hosts
// of that name.
type client struct{ name, host string }

type record struct {
	// open counts connections. They all count as uses of newest, because a client that reloads its
	// files keeps its connections.
	open   int
	newest admin.ClientCertificate
	older  admin.ClientCertificate // presented after newest was; usually zero
}

// A Conn is a connection's entry in a Table. The zero value is ready to use.
type Conn struct {
	record *record
	closed bool
}

// Accepted records a handshake with a verified chain. c may have been closed already.
func (t *Table) Accepted(c *Conn, host string, chain []*x509.Certificate) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.add(describe(host, chain)); !c.closed {
		c.record = r
		r.open++
	}
}

// Closed records the end of a connection. Call it once.
func (t *Table) Closed(c *Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c.closed = true
	if r := c.record; r != nil {
		r.touch(time.Now())
		r.open--
	}
}

// Rejected records a handshake with a genuine chain that has expired. It returns the problem if it
// should be logged, and otherwise "".
func (t *Table) Rejected(host string, chain []*x509.Certificate) (problem string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := describe(host, chain)
	t.add(c)
	if c.Last.Sub(t.loggedSince) >= logInterval {
		t.logged, t.loggedSince = make(map[client]bool), c.Last
	}
	key := client{c.Name, c.Host}
	if t.logged[key] || len(t.logged) == logsMax {
		return ""
	}
	t.logged[key] = true
	return Problem(&c, c.Last)
}

// List returns the certificates that were used recently, in no order.
func (t *Table) List() (all []admin.ClientCertificate) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	for key, r := range t.records {
		r.touch(now)
		before := len(all)
		for _, c := range []*admin.ClientCertificate{&r.newest, &r.older} {
			if !isRetired(c, now) {
				all = append(all, *c)
			}
		}
		if len(all) == before && r.open == 0 {
			delete(t.records, key)
		}
	}
	return all
}

func (r *record) touch(now time.Time) {
	if r.open > 0 && notice(&r.newest) > automatedNotice {
		r.newest.Used = now
	}
}

func (t *Table) add(c admin.ClientCertificate) *record {
	key := client{c.Name, c.Host}
	r := t.records[key]
	if r == nil {
		t.makeRoom(c.Last)
		r = &record{newest: c}
		t.records[key] = r
	}
	switch {
	case isNewer(&c, &r.newest):
		r.newest, r.older = c, admin.ClientCertificate{}
	case isNewer(&r.newest, &c):
		r.older = c
	default:
		c.First = r.newest.First
		r.newest = c
	}
	return r
}

// makeRoom drops a record if the table is full. It takes one from the name that has the most, so
// that pods with ever new addresses cannot displace other clients.
func (t *Table) makeRoom(now time.Time) {
	if t.records == nil {
		t.records = make(map[client]*record)
	}
	if len(t.records) < clientsMax {
		return
	}
	hosts := make(map[string]int)
	for key := range t.records {
		hosts[key.name]++
	}
	var victim client
	var least *record
	for key, r := range t.records {
		r.touch(now)
		if isRetired(&r.newest, now) && isRetired(&r.older, now) {
			victim = key
			break
		}
		more := hosts[key.name] - hosts[victim.name]
		if least == nil || more > 0 || more == 0 && r.isLessUrgent(least) {
			victim, least = key, r
		}
	}
	delete(t.records, victim)
}

func (r *record) isLessUrgent(other *record) bool {
	if !r.newest.Due.Equal(other.newest.Due) {
		return r.newest.Due.After(other.newest.Due)
	}
	return r.newest.Used.Before(other.newest.Used)
}

func describe(host string, chain []*x509.Certificate) admin.ClientCertificate {
	now := time.Now()
	d := expiry.Of(chain, now)
	name := nameOf(chain[0])
	return admin.ClientCertificate{
		Name: strings.Clone(strings.ToValidUTF8(name[:min(len(name), nameSizeMax)], "")), Host: host,
		Issued: chain[0].NotBefore, Until: d.Until, Due: d.Due, CA: d.CA, First: now, Last: now, Used: now,
	}
}

// nameOf returns the first of the names by which a policy can identify a client.
func nameOf(c *x509.Certificate) string {
	switch {
	case c.Subject.CommonName != "":
		return c.Subject.CommonName
	case len(c.DNSNames) > 0:
		return c.DNSNames[0]
	case len(c.EmailAddresses) > 0:
		return c.EmailAddresses[0]
	case len(c.IPAddresses) > 0:
		return c.IPAddresses[0].String()
	case len(c.URIs) > 0:
		return c.URIs[0].String()
	}
	return c.Subject.String()
}
