package api

import "github.com/lockd-io/lockd/fsm/internal/codec"

// These hashes detect mismatched retries and diverged replicas. They are not cryptographic.

// Hash returns the hash of the command's content, which is never 0.
func (c *Command) Hash() uint64 {
	h := codec.Mix(1, uint64(c.Op))
	for i := range c.Specs {
		w := &c.Specs[i]
		h = codec.MixString(h, w.Name)
		h = codec.Mix(h, uint64(w.Kind)<<8|uint64(w.Mode))
		h = codec.Mix(h, uint64(w.Permits)<<32|uint64(w.Limit))
	}
	h = codec.MixString(h, c.Owner)
	h = codec.Mix(h, uint64(c.Wait))
	h = codec.Mix(h, uint64(c.MaxHold))
	h = codec.Mix(h, uint64(c.Grant))
	h = codec.Mix(h, uint64(c.Target))
	if c.Behalf != BehalfSelf || c.Op == OpForce {
		h = codec.Mix(h, uint64(c.Behalf))
		h = codec.Mix(h, uint64(c.For))
		h = codec.Mix(h, c.Nonce.Hi)
		h = codec.Mix(h, c.Nonce.Lo)
	}
	if c.Proof != 0 {
		h = codec.Mix(h, c.Proof)
	}
	if c.Token != 0 {
		h = codec.Mix(h, uint64(c.Token))
	}
	if c.LastToken != 0 {
		h = codec.Mix(h, uint64(c.LastToken))
	}
	if c.Body != "" {
		h = codec.MixString(h, c.Body)
	}
	for i := range c.Writes {
		h = c.Writes[i].hash(h)
	}
	if c.Expires != 0 {
		h = codec.Mix(h, uint64(c.Expires))
	}
	if c.Reserve {
		h = codec.Mix(h, 3)
	}
	return max(c.hashOptional(h), 1) // a session's window marks an abandoned seq with 0
}

// hashOptional adds the optional fields that say what the command asks for.
func (c *Command) hashOptional(h uint64) uint64 {
	if c.Salt != 0 {
		h = codec.Mix(h, uint64(c.Salt)<<32|5)
	}
	if c.MinHold != 0 {
		h = codec.Mix(h, uint64(c.MinHold))
	}
	if c.Need != 0 {
		h = codec.Mix(h, uint64(c.Need)<<32)
	}
	if c.Converts != 0 {
		h = codec.Mix(h, uint64(c.Converts))
	}
	if c.MaxWaiters != 0 {
		h = codec.Mix(h, uint64(c.MaxWaiters))
	}
	if c.Void {
		h = codec.Mix(h, 1)
	}
	if c.Own {
		h = codec.Mix(h, 2)
	}
	if c.Orphaned {
		h = codec.Mix(h, 6)
	}
	if c.Job != nil {
		h = c.Job.hash(h)
	}
	if c.HoldKey != "" {
		h = codec.MixString(h, c.HoldKey)
	}
	if c.Notify {
		h = codec.Mix(h, 4)
	}
	if c.Resume {
		h = codec.Mix(h, 7)
	}
	if c.Frees {
		h = codec.Mix(h, 8)
	}
	if c.Parks {
		h = codec.Mix(h, 10)
	}
	if c.Stage != 0 {
		h = codec.Mix(h, uint64(c.Stage)<<32|9)
	}
	if m := c.Manual; m != nil {
		h = codec.Mix(codec.Mix(codec.MixString(h, m.Value), uint64(m.TTL)), uint64(m.Replaces))
		if m.Polls {
			h = codec.Mix(h, 1)
		}
	}
	return h
}

func (w *Write) hash(h uint64) uint64 {
	h = codec.MixString(codec.MixString(codec.Mix(h, uint64(w.Kind)), w.Name), w.Value)
	h = codec.Mix(codec.Mix(codec.Mix(h, uint64(w.Token)), uint64(w.Until)), uint64(w.TTL))
	if w.Timed {
		h = codec.Mix(h, 1)
	}
	if w.Identity != "" {
		h = codec.MixString(h, w.Identity)
	}
	if w.Chained {
		h = codec.Mix(h, 2)
	}
	if w.Since != 0 {
		h = codec.Mix(codec.Mix(h, 3), uint64(w.Since))
	}
	return h
}

// Hash adds an outcome to h.
func (o *Outcome) Hash(h uint64) uint64 {
	h = codec.Mix(h, uint64(o.Kind)<<56|uint64(o.Key.Class)<<48)
	h = codec.Mix(h, uint64(o.Key.Session))
	h = codec.Mix(h, uint64(o.Key.Seq))
	h = codec.Mix(h, uint64(int64(o.Pos)))
	h = codec.Mix(h, uint64(o.Event))
	return o.Result.hash(h)
}

// hash skips groups of zero fields, as most are, and mixes in which groups are present.
func (r *Result) hash(h uint64) uint64 {
	has := r.has()
	h = codec.Mix(h, uint64(r.Status)<<56|uint64(r.Limit)<<48|uint64(r.Order))
	h = codec.Mix(h, uint64(r.At))
	h = codec.Mix(h, has<<48^uint64(r.Index))
	if has&hasGrant != 0 {
		h = codec.Mix(h, uint64(r.Grant))
		h = codec.Mix(h, uint64(r.Token))
		h = codec.Mix(h, uint64(r.Until))
		h = codec.Mix(h, uint64(r.Count))
	}
	if has&hasSession != 0 {
		h = codec.Mix(h, uint64(r.Session))
		h = codec.Mix(h, r.value)
		h = codec.Mix(h, uint64(r.position))
	}
	if has&hasRare != 0 {
		h = codec.Mix(h, uint64(r.Term))
		if r.Interrupted {
			h = codec.Mix(h, 1)
		}
		h = codec.MixString(h, string(r.Rest))
		h = codec.MixString(h, r.body)
	}
	return h
}
