package api

// A Nonce is a random number that identifies a command without a seq, and its response.
type Nonce struct{ Hi, Lo uint64 }

// rememberedBit marks nonces chosen by clients.
const rememberedBit = 1 << 63

// Remembered returns n marked as a client's idempotency key, which outlives its request.
func (n Nonce) Remembered() Nonce { return Nonce{Hi: n.Hi | rememberedBit, Lo: n.Lo} }

// Transient returns n marked as a key that is not used after its request.
func (n Nonce) Transient() Nonce { return Nonce{Hi: n.Hi &^ rememberedBit, Lo: n.Lo} }

// IsRemembered reports whether n comes from Remembered.
func (n Nonce) IsRemembered() bool { return n.Hi&rememberedBit != 0 }
