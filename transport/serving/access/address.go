package access

import "github.com/lockd-io/lockd/fsm/api"

// IdentityOrAddress returns the identity that the client's requests are charged to and that owns
// its locks (api.Command.Identity): its name from the policy or its certificate or, for an
// anonymous client, its IP address. It is never "", which denotes nodes and operators.
func (c *Caller) IdentityOrAddress() string {
	if name := c.decide().identity.Name; name != "" {
		return name[:min(len(name), api.IdentitySizeMax)]
	}
	return c.address
}

// Owns reports whether the client can be the owner of something that belongs to identity, and so
// may release it without any right to the name. Without a policy it always can, because all clients
// have the same rights and one client can have several addresses.
func (c *Caller) Owns(identity string) bool {
	return !c.HasPolicy() || identity == c.IdentityOrAddress()
}
