package access

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"strings"

	"github.com/lockd-io/lockd/internal/pki"
)

// A Policy maps identities to their rights. It is immutable.
type Policy struct {
	authTokens   map[[sha256.Size]byte]*Identity
	certificates map[string]*Identity // by any name in the certificate
	anyone       *Identity            // for anonymous clients
	hash         string               // hash of the file
}

// An Identity is a client or group of clients, and its rights.
type Identity struct {
	// Name is empty for anonymous clients.
	Name  string
	rules []rule
}

// A rule grants rights on all names with a prefix. A prefix that ends in a slash also covers the
// name without the slash. etcd clients lock "jobs" through keys that start with "jobs/", so the two
// cannot be separated.
type rule struct {
	prefix string
	rights Rights
}

func (r *rule) has(name string) bool {
	return strings.HasPrefix(name, r.prefix) || name != "" && len(name) == len(r.prefix)-1 && r.prefix[len(name)] == '/' &&
		r.prefix[:len(name)] == name
}

// everything returns rules that allow everything.
func everything() []rule { return []rule{{rights: allRights}} }

// without returns the identity with fewer rights. A rule that has none left is dropped, because any
// rule makes a client known.
func (i *Identity) without(withheld Rights) *Identity {
	if withheld == 0 {
		return i
	}
	narrowed := &Identity{Name: i.Name}
	for _, r := range i.rules {
		if left := r.rights &^ withheld; left != 0 {
			narrowed.rules = append(narrowed.rules, rule{prefix: r.prefix, rights: left})
		}
	}
	return narrowed
}

// May reports whether the identity has all the rights r on a name. For "", it must have them on all
// names.
func (i *Identity) May(r Rights, name string) bool {
	for k := range i.rules {
		if rule := &i.rules[k]; rule.rights&r != 0 && rule.has(name) {
			r &^= rule.rights
			if r == 0 {
				return true
			}
		}
	}
	return r == 0
}

// MayAll reports whether the identity has the rights r on all names in [from, to). Each right must
// come from a rule that covers the whole range.
func (i *Identity) MayAll(r Rights, from, to string) bool {
	for k := range i.rules {
		rule := &i.rules[k]
		if rule.rights&r == 0 || !strings.HasPrefix(from, rule.prefix) {
			continue
		}
		if end := after(rule.prefix); end == afterAll || to != afterAll && to <= end {
			r &^= rule.rights
			if r == 0 {
				return true
			}
		}
	}
	return r == 0
}

// afterAll is the end of an unbounded range, as in etcd.
const afterAll = "\x00"

// after returns the exclusive end of the range of names with a prefix.
func after(prefix string) string {
	for last := len(prefix) - 1; last >= 0; last-- {
		if prefix[last] < 0xff {
			return prefix[:last] + string([]byte{prefix[last] + 1})
		}
	}
	return afterAll
}

// maySomewhere reports whether the identity has each of the rights r on some name.
func (i *Identity) maySomewhere(r Rights) bool {
	for k := range i.rules {
		r &^= i.rules[k].rights
	}
	return r == 0
}

// namesOf returns the names by which a policy can refer to a certificate.
func namesOf(c *x509.Certificate) []string {
	if c == nil {
		return nil
	}
	names := append([]string{c.Subject.CommonName}, c.DNSNames...)
	names = append(names, c.EmailAddresses...)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	for _, uri := range c.URIs {
		if _, isLimit := pki.Limit(uri); !isLimit {
			names = append(names, uri.String())
		}
	}
	return names
}

// withheldBy returns the rights that a certificate, which may be nil, rules out.
func withheldBy(c *x509.Certificate) (withheld Rights) {
	for _, limit := range pki.Limits(c) {
		switch limit {
		case pki.RightsAll:
		case pki.RightsRead, pki.RightsAcquire:
			withheld |= allRights &^ parseRight(limit)
		default: // from a later version
			//fault:unknown-rights-allow-all skip
			withheld = allRights
		}
	}
	return withheld
}

// Rights is a set of rights on names.
type Rights uint8

// The rights.
const (
	Acquire Rights = 1 << iota // acquire, extend and release one's own locks; implies Read
	Read                       // see holders and waiters
	Release                    // release other clients' locks; implies Read
	Admin                      // administer the cluster; not tied to names
	Script                     // run Redis Lua scripts; implied by Acquire, but see noScript
	Backup                     // save backups; not tied to names, and implied by Admin

	allRights = Acquire | Read | Release | Admin | Script | Backup
	// clusterRights are the rights that do not apply to names.
	clusterRights = Admin | Backup
)

// rightNames holds the rights' policy names in bit order.
var rightNames = [...]string{"acquire", "read", "release", "admin", "script", "backup"}

// noScript removes Script from an identity, whichever rule grants it.
const noScript = "no-script"

// String lists the rights.
func (r Rights) String() string {
	var all []string
	for i, name := range rightNames {
		if r&(1<<i) != 0 {
			all = append(all, name)
		}
	}
	if r == Admin {
		return "administer the cluster"
	}
	if r == Backup {
		return "save backups"
	}
	return strings.Join(all, " and ")
}

// parseRight parses a right, or returns 0. Acquire and release imply read, because lock clients of
// every protocol inspect the holder.
func parseRight(name string) Rights {
	switch name {
	case "acquire":
		return Acquire | Read | Script // Redis lock clients release with a script
	case "read":
		return Read
	case "release":
		return Release | Read
	case "admin":
		return Admin | Backup
	case "backup":
		return Backup
	case "script":
		return Script
	default:
		return 0
	}
}

// authTokenPrefix lets secret scanners recognize auth tokens.
const authTokenPrefix = "lockd_"

// NewAuthToken returns a random auth token with at least 128 bits of entropy.
func NewAuthToken() string { return authTokenPrefix + rand.Text() }

// HashAuthToken returns an auth token's hash as it appears in a policy.
func HashAuthToken(authToken string) string {
	sum := sha256.Sum256([]byte(authToken))
	return hex.EncodeToString(sum[:])
}
