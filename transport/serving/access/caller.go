package access

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"net"
	"strings"
	"sync/atomic"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A Caller is the client behind a connection or a single request. All methods are safe for
// concurrent use.
type Caller struct {
	client
	last atomic.Pointer[decision]
}

// A client holds the credentials that a caller has presented.
type client struct {
	authorizer *Authorizer
	protocol   string
	from       net.Addr
	address    string             // see IdentityOrAddress
	secure     bool               // its connection is encrypted
	names      []string           // the names in its certificate
	withheld   Rights             // by its certificate, whatever else it presents
	isReplica  bool               // see isReplica
	authToken  *[sha256.Size]byte // nil if it sent none
	usage      *usage.Conn        // nil if its connection is not metered
}

// A decision is a caller's identity under a policy.
type decision struct {
	policy       *Policy   // nil if there is none
	identity     *Identity // without the withheld rights
	ownsAll      bool      // see Caller.Owner
	badAuthToken bool
	outdated     bool // see Caller.Outdated
}

// A secureConn is a connection that might be encrypted, such as one from a transport.Port.
type secureConn interface {
	// Secure reports whether the connection is encrypted.
	Secure() bool
	// PeerCertificate returns the client's verified certificate, or nil.
	PeerCertificate() *x509.Certificate
}

// Caller returns the client of a connection from an address. conn is the connection, or any value
// that describes its encryption. If conn does not implement Secure and PeerCertificate, it counts
// as plaintext.
func (a *Authorizer) Caller(protocol string, from net.Addr, conn any) *Caller {
	c := &Caller{client: client{authorizer: a, protocol: protocol, from: from, address: usage.AddressOf(from)}}
	if conn, ok := conn.(interface{ Usage() *usage.Conn }); ok {
		c.usage = conn.Usage()
	}
	if conn, ok := conn.(secureConn); ok && conn.Secure() {
		certificate := conn.PeerCertificate()
		c.secure, c.names, c.withheld = true, namesOf(certificate), withheldBy(certificate)
		c.isReplica = isReplica(certificate)
	}
	return c
}

// isReplica reports whether a verified certificate, which may be nil, is a node's that comes from a
// fleet key. A replica's own client presents it. No policy applies to that client, as none does to
// a server's own: it can act as a node anyway, and its ID is usually random.
func isReplica(c *x509.Certificate) bool {
	if !pki.IsFromFleet(c) {
		return false
	}
	_, err := pki.NodeID(c)
	//fault:every-fleet-client-is-a-replica true
	return err == nil
}

// Anonymous returns a client without credentials, which has only the rights granted to anyone.
func (a *Authorizer) Anonymous(protocol string) *Caller {
	return &Caller{client: client{authorizer: a, protocol: protocol, secure: true, address: usage.AddressOf(nil)}}
}

// Usage returns the resource usage of the client's connection, or nil if it is not metered, as in
// tests.
func (c *Caller) Usage() *usage.Conn { return c.usage }

// Secure reports whether the client's connection is encrypted.
func (c *Caller) Secure() bool { return c.secure }

// With returns the caller for a request with an auth token, which takes precedence over a
// certificate's name, but not over its limits. An empty auth token is ignored, as is any other when
// there is no policy.
func (c *Caller) With(authToken string) *Caller {
	if authToken == "" || !c.authorizer.HasPolicy() {
		return c
	}
	now, sum := c.client, sha256.Sum256([]byte(authToken))
	now.authToken = &sum
	return &Caller{client: now}
}

// decide returns the client's identity under the current policy. It is the only source of rights.
//
// # Safety
//
// Invariant: a client never has a right that its certificate withholds.
//
// It assumes that every Caller of a connection derives from Authorizer.Caller: With copies the
// withheld rights.
func (c *Caller) decide() *decision {
	var policy *Policy
	if c.authorizer.policy != nil {
		policy = c.authorizer.policy.Get()
	}
	last := c.last.Load()
	if last != nil && last.policy == policy {
		return last
	}
	d := &decision{policy: policy}
	switch {
	case policy == nil, c.isReplica && c.authToken == nil:
		d.identity = &Identity{Name: cmp.Or(c.names...)}
		if !c.secure || len(c.names) > 0 {
			d.identity.rules = everything()
			//fault:limited-client-owns-all c.withheld == 0 -> true
			d.ownsAll = c.withheld == 0
		}
	case c.authToken != nil:
		d.identity = policy.authTokens[*c.authToken]
		if d.identity == nil {
			d.identity, d.badAuthToken = &Identity{}, true
		}
	default:
		d.identity = policy.anyone
		for _, name := range c.names {
			if i := policy.certificates[name]; i != nil {
				d.identity = i
				break
			}
		}
	}
	//fault:certificate-limits-are-ignored skip
	d.identity = d.identity.without(c.withheld)
	d.outdated = last != nil && (last.outdated || last.identity.Name != d.identity.Name)
	c.last.Store(d)
	return d
}

// Outdated reports whether a new policy has removed the client's credential, or has given it to
// another identity.
func (c *Caller) Outdated() bool { return c.decide().outdated }

// HasPolicy reports whether the node has a policy. Auth tokens are meaningless without one. It
// says nothing about the client's rights.
func (c *Caller) HasPolicy() bool { return c.authorizer.HasPolicy() }

// Identity returns the name of the client's identity, or "" if the client is anonymous.
func (c *Caller) Identity() string { return c.decide().identity.Name }

// Known reports whether the client has any rights at all.
func (c *Caller) Known() bool { return len(c.decide().identity.rules) > 0 }

// May reports whether the client has rights r on a name. Use it to filter results, where nothing is
// denied or audited.
func (c *Caller) May(r Rights, name string) bool { return c.decide().identity.May(r, name) }

// MayDo reports whether the client may perform an action from Needs on a name. It writes no audit
// record.
func (c *Caller) MayDo(action, name string) bool {
	need := c.authorizer.needs[action]
	return need != nil && c.decide().identity.May(need.Rights, name)
}

// Check returns a *Denied, and audits the denial, unless the client may perform action on all the
// names. It returns backend.ErrUnsupported for an action that is not in Needs.
func (c *Caller) Check(action string, names ...string) error {
	d := c.decide()
	need := c.authorizer.needs[action]
	if need == nil {
		return unknownAction(action)
	}
	if missing, ok := d.identity.allows(need, names); !ok {
		return c.deny(d, need, missing, names)
	}
	return nil
}

// CheckAs is like Check, but requires the rights of the action other.
func (c *Caller) CheckAs(action, other string, names ...string) error {
	d := c.decide()
	if c.authorizer.needs[other] == nil {
		return unknownAction(other)
	}
	need := *c.authorizer.needs[other]
	need.Action = action
	if missing, ok := d.identity.allows(&need, names); !ok {
		return c.deny(d, &need, missing, names)
	}
	return nil
}

// CheckPrefix is like Check for all names with a prefix.
func (c *Caller) CheckPrefix(action, prefix string) error {
	return c.CheckRange(action, prefix, after(prefix))
}

// CheckRange is like Check for all names in [from, to). A to of "\x00" means no upper bound.
func (c *Caller) CheckRange(action, from, to string) error {
	d := c.decide()
	need := c.authorizer.needs[action]
	if need == nil {
		return unknownAction(action)
	}
	if d.identity.MayAll(need.Rights, from, to) {
		return nil
	}
	names := fmt.Sprintf("all names from %s to %s", usertext.Quote(from), usertext.Quote(to))
	switch {
	case from == "" && to == afterAll:
		names = "all names"
	case to == after(from):
		names = fmt.Sprintf("all names that begin with %s", usertext.Quote(from))
	}
	return c.deny(d, need, names, []string{names})
}

// CheckCommand is like Check for a session command.
func (c *Caller) CheckCommand(command *api.Command) error {
	action := command.Op.String()
	if j := command.Job; j != nil && (command.Op == api.OpAcquire || command.Op == api.OpJob) { // others end their own run
		if err := c.Check(action, j.Name); err != nil || command.Op == api.OpJob {
			return err
		}
	}
	need, identity := c.authorizer.needs[action], c.decide().identity
	may := need != nil && need.Scope == Named && len(command.Specs) > 0
	for i := 0; may && i < len(command.Specs); i++ {
		may = identity.May(need.Rights, command.Specs[i].Name)
	}
	if may {
		return nil
	}
	names := make([]string, len(command.Specs)) // allocated late, since most commands are allowed
	for i := range command.Specs {
		names[i] = command.Specs[i].Name
	}
	return c.Check(action, names...)
}

func unknownAction(action string) error {
	return fmt.Errorf("%w: action %q is not in the table of rights", backend.ErrUnsupported, action)
}

// allows reports whether the identity may perform an action and, if not, describes the names on
// which it lacks rights.
func (i *Identity) allows(need *Need, names []string) (missing string, ok bool) {
	switch {
	case need.Scope == Public:
		return "", true
	case need.Scope == Known:
		return "", len(i.rules) > 0
	case need.Scope == Somewhere, need.Scope == Named && len(names) == 0:
		return "names", i.maySomewhere(need.Rights)
	case need.Scope == Named:
		for _, name := range names {
			if !i.May(need.Rights, name) {
				return usertext.Quote(name), false
			}
		}
		return "", true
	default:
		if need.Rights&clusterRights != 0 {
			return "", i.May(need.Rights, "")
		}
		return "all names", i.MayAll(need.Rights, "", afterAll)
	}
}

func (c *Caller) deny(d *decision, need *Need, missing string, names []string) error {
	denied := &Denied{Identity: d.identity.Name, BadAuthToken: d.badAuthToken, Need: *need, Names: missing}
	denied.ByCertificate = need.Rights&c.withheld != 0 || c.withheld == allRights
	c.record(need.Action, names, "", denied)
	return denied
}

// Done records the outcome of an operator action in the audit log. effect describes what the action
// changed, and can be empty.
type Done func(effect string, outcome error)

// Begin is like Check for what might be an operator action. done is nil if it is not one.
func (c *Caller) Begin(action string, names ...string) (done Done, err error) {
	if err := c.Check(action, names...); err != nil || !c.authorizer.needs[action].Act {
		return nil, err
	}
	return func(effect string, outcome error) { c.record(action, names, effect, outcome) }, nil
}

// Secret binds a session secret to the client's identity for use in the state machine; see
// backend.BindSecret.
func (c *Caller) Secret(secret api.Secret) api.Secret {
	if c.Owner() == ownerOfNothing {
		return backend.BindSecret(secret, ownerOfNothing)
	}
	return backend.BindSecret(secret, c.Identity())
}

// A Denied is the error for a request that the client lacks the rights for. The request had no
// effect. It matches backend.ErrForbidden.
type Denied struct {
	Identity     string // "" for an anonymous client
	BadAuthToken bool   // the client sent an auth token that is not in the policy
	// ByCertificate means that the client's certificate withholds a right, so no policy can help.
	ByCertificate bool
	Need          Need
	Names         string // human-readable names on which rights are missing
}

// WhoAreYou ends the error message for an anonymous client. How to follow the advice depends on the
// client.
const WhoAreYou = "give an auth token or a certificate"

// Error describes the missing rights, with advice for an anonymous client.
func (d *Denied) Error() string {
	if d.BadAuthToken {
		return "this auth token is not in the node's policy"
	}
	what := "needs some right"
	if d.Need.Rights != 0 {
		what = strings.TrimSpace(fmt.Sprintf("needs the right to %s %s", d.Need.Rights, d.Names))
	}
	if d.Need.Rights == Script {
		what = `needs the right "script" to run scripts ("acquire" includes it, unless the policy says "no-script")`
	}
	if d.ByCertificate {
		return cmp.Or(d.Identity, "this") + " " + what +
			", which its certificate does not allow (see --rights of lockd cert client)"
	}
	if d.Identity == "" {
		return "this " + what + ", and the node does not know this client: " + WhoAreYou
	}
	return d.Identity + " " + what
}

// Is reports whether target is backend.ErrForbidden.
func (d *Denied) Is(target error) bool { return target == backend.ErrForbidden }

// Unknown reports whether the client is anonymous, and so might gain rights by authenticating.
func (d *Denied) Unknown() bool { return d.Identity == "" }
