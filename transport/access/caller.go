package access

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/usage"
)

// A Caller is a client: at the other end of a connection, or of one request. All methods are safe for concurrent use.
type Caller struct {
	client
	last atomic.Pointer[decision]
}

// A client is what somebody has shown.
type client struct {
	guard    *Guard
	protocol string
	from     net.Addr
	address  string             // see IdentityOrAddress
	secure   bool               // its connection is encrypted
	names    []string           // of its certificate
	token    *[sha256.Size]byte // nil: none
	proven   bool               // see Proven
	usage    *usage.Conn        // of its connection; nil if that is not counted
}

// A decision is who a caller is by a policy.
type decision struct {
	policy   *Policy // nil if there is none
	identity *Identity
	badToken bool
}

// A secureConn is a connection that may be encrypted. Those of a transport.Port are.
type secureConn interface {
	// Secure tells whether it is encrypted.
	Secure() bool
	// PeerCertificate returns the verified certificate of the client, or nil.
	PeerCertificate() *x509.Certificate
}

// Caller returns the client of a connection from an address. conn is the connection, or what else knows about its
// encryption; it is not encrypted if conn cannot say so.
func (g *Guard) Caller(protocol string, from net.Addr, conn any) *Caller {
	c := &Caller{client: client{guard: g, protocol: protocol, from: from, address: usage.AddressOf(from)}}
	if conn, ok := conn.(interface{ Usage() *usage.Conn }); ok {
		c.usage = conn.Usage()
	}
	if conn, ok := conn.(secureConn); ok && conn.Secure() {
		c.secure, c.names = true, namesOf(conn.PeerCertificate())
	}
	return c
}

// Nobody returns a client that has shown nothing, and may do what everybody may.
func (g *Guard) Nobody(protocol string) *Caller {
	return &Caller{client: client{guard: g, protocol: protocol, secure: true, address: usage.AddressOf(nil)}}
}

// Usage is what the client's connection uses of the node; nil if it is not counted, as that of a test.
func (c *Caller) Usage() *usage.Conn { return c.usage }

// Secure tells whether the client's connection is encrypted.
func (c *Caller) Secure() bool { return c.secure }

// With returns the client of a connection for a request with a token, which replaces a certificate: whoever sends a
// token wants to be known by it. "" is none. Without a policy tokens mean nothing.
func (c *Caller) With(token string) *Caller {
	if token == "" || !c.guard.HasPolicy() {
		return c
	}
	now, sum := c.client, sha256.Sum256([]byte(token))
	now.token = &sum
	return &Caller{client: now}
}

// Proven returns the client after it has shown a password that is not in a policy. Without a policy it may do
// everything then, as with a certificate.
func (c *Caller) Proven() *Caller {
	now := c.client
	now.proven = true
	return &Caller{client: now}
}

// decide returns who the client is, by the present policy.
func (c *Caller) decide() *decision {
	var policy *Policy
	if c.guard.policy != nil {
		policy = c.guard.policy.Get()
	}
	if d := c.last.Load(); d != nil && d.policy == policy {
		return d
	}
	d := &decision{policy: policy}
	switch {
	case policy == nil:
		d.identity = &Identity{}
		if len(c.names) > 0 {
			d.identity.Name = cmp.Or(c.names...)
		}
		if !c.secure || len(c.names) > 0 || c.proven {
			d.identity.rules = everything()
		}
	case c.token != nil:
		if d.identity = policy.tokens[*c.token]; d.identity == nil {
			d.identity, d.badToken = &Identity{}, true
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
	c.last.Store(d)
	return d
}

// HasPolicy tells whether the node has a policy, so that tokens have a meaning.
func (c *Caller) HasPolicy() bool { return c.guard.HasPolicy() }

// Identity returns the name of the client's identity; "" if it is not known.
func (c *Caller) Identity() string { return c.decide().identity.Name }

// Known tells whether the client has any right at all.
func (c *Caller) Known() bool { return len(c.decide().identity.rules) > 0 }

// May tells whether the client has rights on a name. It is for what is left out without being refused.
func (c *Caller) May(r Rights, name string) bool { return c.decide().identity.May(r, name) }

// MayDo tells whether the client may do an action of the table with a name. It leaves no record.
func (c *Caller) MayDo(action, name string) bool {
	need := c.guard.needs[action]
	return need != nil && c.decide().identity.May(need.Rights, name)
}

// Check returns a *Denied if the client may not do an action with all these names. Each refusal is in the audit log.
// It is backend.ErrUnsupported if the action is not in the table.
func (c *Caller) Check(action string, names ...string) error {
	d := c.decide()
	need := c.guard.needs[action]
	if need == nil {
		return unknownAction(action)
	}
	if missing, ok := d.identity.allows(need, names); !ok {
		return c.deny(d, need, missing, names)
	}
	return nil
}

// CheckAs is Check for an action that, in this case, needs the rights of another action.
func (c *Caller) CheckAs(action, other string, names ...string) error {
	d := c.decide()
	if c.guard.needs[other] == nil {
		return unknownAction(other)
	}
	need := *c.guard.needs[other]
	need.Action = action
	if missing, ok := d.identity.allows(&need, names); !ok {
		return c.deny(d, &need, missing, names)
	}
	return nil
}

// CheckPrefix is Check for all names that begin with a prefix.
func (c *Caller) CheckPrefix(action, prefix string) error {
	return c.CheckRange(action, prefix, after(prefix))
}

// CheckRange is Check for all names from one up to another, without that; "\x00" is the end of all.
func (c *Caller) CheckRange(action, from, to string) error {
	d := c.decide()
	need := c.guard.needs[action]
	if need == nil {
		return unknownAction(action)
	}
	if d.identity.MayAll(need.Rights, from, to) {
		return nil
	}
	names := fmt.Sprintf("all names from %q to %q", from, to)
	switch {
	case from == "" && to == afterAll:
		names = "all names"
	case to == after(from):
		names = fmt.Sprintf("all names that begin with %q", from)
	}
	return c.deny(d, need, names, []string{names})
}

// CheckCommand is Check for a command of a session.
func (c *Caller) CheckCommand(command *fsm.Command) error {
	action := command.Op.String()
	need, identity := c.guard.needs[action], c.decide().identity
	may := need != nil && need.Scope == Named && len(command.Specs) > 0
	for i := 0; may && i < len(command.Specs); i++ {
		may = identity.May(need.Rights, command.Specs[i].Name)
	}
	if may {
		return nil
	}
	names := make([]string, len(command.Specs)) // not before: most commands are allowed
	for i := range command.Specs {
		names[i] = command.Specs[i].Name
	}
	return c.Check(action, names...)
}

func unknownAction(action string) error {
	return fmt.Errorf("%w: the table of rights does not have %q", backend.ErrUnsupported, action)
}

// allows tells whether the identity may do an action, or on which names it may not.
func (i *Identity) allows(need *Need, names []string) (missing string, ok bool) {
	switch {
	case need.Scope == Anybody:
		return "", true
	case need.Scope == Known:
		return "", len(i.rules) > 0
	case need.Scope == Somewhere, need.Scope == Named && len(names) == 0:
		return "names", i.maySomewhere(need.Rights)
	case need.Scope == Named:
		for _, name := range names {
			if !i.May(need.Rights, name) {
				return strconv.Quote(name), false
			}
		}
		return "", true
	default:
		if need.Rights == Admin {
			return "", i.May(Admin, "")
		}
		return "all names", i.MayAll(need.Rights, "", afterAll)
	}
}

func (c *Caller) deny(d *decision, need *Need, missing string, names []string) error {
	denied := &Denied{Identity: d.identity.Name, BadToken: d.badToken, Need: *need, Names: missing}
	c.record(need.Action, names, "", denied)
	return denied
}

// Done is called with the outcome of an act of an operator, for the audit log. effect says what
// the act has changed; it may be "".
type Done func(effect string, outcome error)

// Begin is Check for an action that may be an act of an operator. done is nil if it is not.
func (c *Caller) Begin(action string, names ...string) (done Done, err error) {
	if err := c.Check(action, names...); err != nil || !c.guard.needs[action].Act {
		return nil, err
	}
	return func(effect string, outcome error) { c.record(action, names, effect, outcome) }, nil
}

// Number stands for the identity of the client where a number is needed. Clients that are not known have that
// of their address.
func (c *Caller) Number() uint64 {
	sum := sha256.Sum256([]byte(c.IdentityOrAddress()))
	return max(binary.LittleEndian.Uint64(sum[:]), 1)
}

// Secret is what the lock machine gets for the secret of a session, which belongs to the identity: see backend.BindSecret.
func (c *Caller) Secret(secret fsm.Secret) fsm.Secret {
	return backend.BindSecret(secret, c.Identity())
}

// A Denied is the error for a client that may not do what it has asked for. Nothing was done. It is a
// backend.ErrForbidden.
type Denied struct {
	Identity string // "" if the client is not known
	BadToken bool   // the client has sent a token that the policy does not know
	Need     Need
	Names    string // on which rights are missing, as people write them
}

// WhoAreYou ends the error for a client that is not known. How to do that depends on the client.
const WhoAreYou = "give a token or a certificate"

// Error says what is missing, and what to do if the client is not known.
func (d *Denied) Error() string {
	if d.BadToken {
		return "the policy of this node does not know this token"
	}
	what := "needs some right"
	if d.Need.Rights != 0 {
		what = strings.TrimSpace(fmt.Sprintf("needs the right to %s %s", d.Need.Rights, d.Names))
	}
	if d.Need.Rights == Script {
		what = `needs the right "script" to run scripts ("no-script" in the policy removes it)`
	}
	if d.Identity == "" {
		return "this " + what + ", and the node does not know this client: " + WhoAreYou
	}
	return d.Identity + " " + what
}

// Is makes a Denied a backend.ErrForbidden.
func (d *Denied) Is(target error) bool { return target == backend.ErrForbidden }

// Unknown tells whether the client could have more rights if it said who it is.
func (d *Denied) Unknown() bool { return d.Identity == "" }
