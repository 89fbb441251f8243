package access

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/lockd-io/lockd/fsm/api"
)

// IdentityOrAddress returns the identity that the client's requests are charged to and that owns
// its locks (api.Command.Identity): its name from the policy or its certificate or, for an
// anonymous client, its IP address. It is never "", which denotes nodes and operators.
func (c *Caller) IdentityOrAddress() string {
	if name := c.decide().identity.Name; name != "" {
		return name[:min(len(name), api.IdentitySizeMax)]
	}
	return c.address
}

// Owner returns the identity that tells the client's locks from other clients': IdentityOrAddress.
// It returns "" if neither a policy nor its certificate restricts the client. Such clients count as
// one owner, because they have the same rights and one client can have several addresses.
//
// A client whose certificate cannot acquire owns nothing, even if another client has the same name.
func (c *Caller) Owner() string {
	switch {
	case c.decide().ownsAll:
		return ""
	//fault:reader-owns-its-namesakes-locks false
	case c.withheld&Acquire != 0:
		return ownerOfNothing
	default:
		return c.IdentityOrAddress()
	}
}

// ownerOfNothing is no lock's identity, because it is not valid text.
const ownerOfNothing = "\xff"

// OwnerNumber returns a hash of Owner, for use where it must be numeric. It is 0 only for "".
func (c *Caller) OwnerNumber() uint64 {
	owner := c.Owner()
	if owner == "" {
		return 0
	}
	sum := sha256.Sum256([]byte(owner))
	return max(binary.LittleEndian.Uint64(sum[:]), 1)
}

// Owns reports whether the client can be the owner of something that belongs to identity, and so
// may release it without any right to the name.
func (c *Caller) Owns(identity string) bool {
	owner := c.Owner()
	return owner == "" || owner == identity
}
