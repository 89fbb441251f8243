package api

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A ManualHold makes a sessionless OpAcquire of one name create a value hold.
type ManualHold struct {
	Value string
	// TTL counts from the grant. 0 means no expiry. KeepTTL keeps an existing hold's expiry, and
	// otherwise means 0.
	TTL Duration
	// Replaces, if not 0, is the token of the holder's hold, which the command changes instead of
	// waiting. If the hold has another token, the status is StatusBusy and the request can be
	// resent.
	Replaces Token
	// Polls means that the client sends the same request again after a refusal, as Terraform does.
	// Only a hold then uses up the request.
	Polls bool
}

func (c *Command) validateManualHold() flaw {
	switch m := c.Manual; {
	case c.Op != OpAcquire, c.Behalf != BehalfNobody, c.Nonce.Hi == 0,
		len(c.Specs) != 1, c.Specs[0].Mode != Exclusive,
		c.MaxHold != 0, c.MinHold != 0, c.Need != 0, c.Converts != 0:
		return flaw{Status: StatusInvalid}
	case len(m.Value) > ValueSizeMax:
		return invalid(LimitValue)
	case m.TTL < KeepTTL || m.TTL > KeyTTLMax:
		return invalid(LimitMaxHold)
	}
	return flaw{}
}

// HoldKeySizeMax bounds a hold key, which is only an ID.
const HoldKeySizeMax = 128

// HashHoldKey returns the public form of a hold key, or "" if there is no key.
func HashHoldKey(key string) string {
	if key == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:codec.KeyHashSize/2])
}

// mayHaveHoldKey reports whether c's hold key is valid: only a ticket, and an acquire that is not
// a conversion, can have one.
func (c *Command) mayHaveHoldKey() bool {
	return (c.Op == OpAcquire || c.presentsTicket()) && len(c.HoldKey) <= HoldKeySizeMax && c.Converts == 0
}
