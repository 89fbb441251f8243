package fsm

// These hashes detect mismatched retries and diverged replicas. They are not cryptographic.

// mix adds x to h (the finalizer of Austin Appleby's MurmurHash3).
func mix(h, x uint64) uint64 {
	h ^= x
	h ^= h >> 33
	h *= 0xff51afd7ed558ccd
	h ^= h >> 33
	h *= 0xc4ceb9fe1a85ec53
	h ^= h >> 33
	return h
}

func mixString(h uint64, s string) uint64 {
	h = mix(h, uint64(len(s)))
	for ; len(s) >= 8; s = s[8:] {
		h = mix(h, uint64(s[0])|uint64(s[1])<<8|uint64(s[2])<<16|uint64(s[3])<<24|
			uint64(s[4])<<32|uint64(s[5])<<40|uint64(s[6])<<48|uint64(s[7])<<56)
	}
	tail := uint64(0)
	for i := 0; i < len(s); i++ {
		tail = tail<<8 | uint64(s[i])
	}
	return mix(h, tail)
}

// hash returns the hash of the command's content, which is never hashAbandoned.
func (c *Command) hash() uint64 {
	h := mix(1, uint64(c.Op))
	for i := range c.Specs {
		w := &c.Specs[i]
		h = mixString(h, w.Name)
		h = mix(h, uint64(w.Kind)<<8|uint64(w.Mode))
		h = mix(h, uint64(w.Permits)<<32|uint64(w.Limit))
	}
	h = mixString(h, c.Owner)
	h = mix(h, uint64(c.Wait))
	h = mix(h, uint64(c.MaxHold))
	h = mix(h, uint64(c.Grant))
	h = mix(h, uint64(c.Target))
	if c.Behalf != BehalfSelf || c.Op == OpForce {
		h = mix(h, uint64(c.Behalf))
		h = mix(h, uint64(c.For))
		h = mix(h, c.Nonce.Hi)
		h = mix(h, c.Nonce.Lo)
	}
	if c.Proof != 0 {
		h = mix(h, c.Proof)
	}
	if c.Token != 0 {
		h = mix(h, uint64(c.Token))
	}
	if c.LastToken != 0 {
		h = mix(h, uint64(c.LastToken))
	}
	if c.Body != "" {
		h = mixString(h, c.Body)
	}
	for i := range c.Writes {
		h = c.Writes[i].hash(h)
	}
	if c.Expires != 0 {
		h = mix(h, uint64(c.Expires))
	}
	if c.Reserve {
		h = mix(h, 3)
	}
	if c.MinHold != 0 {
		h = mix(h, uint64(c.MinHold))
	}
	if c.Need != 0 {
		h = mix(h, uint64(c.Need)<<32)
	}
	if c.Converts != 0 {
		h = mix(h, uint64(c.Converts))
	}
	if c.MaxWaiters != 0 {
		h = mix(h, uint64(c.MaxWaiters))
	}
	if c.Void {
		h = mix(h, 1)
	}
	if c.Own {
		h = mix(h, 2)
	}
	if c.extensions() != 0 {
		h = c.hashExtensions(h)
	}
	if h == hashAbandoned {
		return hashAbandoned + 1
	}
	return h
}

func (c *Command) hashExtensions(h uint64) uint64 {
	if c.Job != nil {
		h = c.Job.hash(h)
	}
	if c.HoldKey != "" {
		h = mixString(h, c.HoldKey)
	}
	if c.Notify {
		h = mix(h, 4)
	}
	if c.Cache != 0 {
		h = mix(h, uint64(c.Cache)<<32)
	}
	if m := c.Manual; m != nil {
		h = mix(mix(mixString(h, m.Value), uint64(m.TTL)), uint64(m.Replaces))
	}
	return h
}

func (w *Write) hash(h uint64) uint64 {
	if w.Pass != 0 {
		h = mix(h, uint64(w.Pass))
	}
	h = mixString(mixString(mix(h, uint64(w.Kind)), w.Name), w.Value)
	h = mix(mix(mix(h, uint64(w.Token)), uint64(w.Until)), uint64(w.TTL))
	if w.Timed {
		h = mix(h, 1)
	}
	if w.Identity != "" {
		h = mixString(h, w.Identity)
	}
	if w.Chained {
		h = mix(h, 2)
	}
	return h
}

// hash adds an outcome to h.
func (o *Outcome) hash(h uint64) uint64 {
	h = mix(h, uint64(o.Kind)<<56|uint64(o.Key.Class)<<48|uint64(o.Key.Incarnation))
	h = mix(h, uint64(o.Key.Session))
	h = mix(h, uint64(o.Key.Seq))
	h = mix(h, uint64(int64(o.Pos)))
	h = mix(h, uint64(o.Event))
	return o.Result.hash(h)
}

// hash skips groups of zero fields, as most are, and mixes in which groups are present.
func (r *Result) hash(h uint64) uint64 {
	has := r.has()
	h = mix(h, uint64(r.Status)<<56|uint64(r.Limit)<<48|uint64(r.Order))
	h = mix(h, uint64(r.At))
	h = mix(h, has<<48^uint64(r.Index))
	if has&hasGrant != 0 {
		h = mix(h, uint64(r.Grant))
		h = mix(h, uint64(r.Token))
		h = mix(h, uint64(r.Until))
		h = mix(h, uint64(r.Count))
	}
	if has&hasSession != 0 {
		h = mix(h, uint64(r.Session))
		h = mix(h, r.Value)
		h = mix(h, uint64(r.Position))
	}
	if has&hasRare != 0 {
		h = mix(h, uint64(r.Term))
		h = mix(h, uint64(r.Incarnation))
		h = mix(h, uint64(r.Since))
		h = mixString(h, string(r.Rest))
		h = mixString(h, r.Body)
	}
	return h
}

// hashOutcomes adds this entry's outcomes to the chain, the rolling hash of all outcomes. A replica
// with a different hash at the same index has diverged.
func (s *State) hashOutcomes() {
	h := mix(s.chain, uint64(s.applied))
	h = mix(h, uint64(s.now))
	for i := range s.out {
		h = s.out[i].hash(h)
	}
	s.chain = h
	s.recent[uint64(s.applied)%recentChecks] = Check{Index: s.applied, Hash: h}
}

// Chain returns the hash after the last entry, for the proposer to put in the next one.
func (s *State) Chain() Check { return Check{Index: s.applied, Hash: s.chain} }

// ChainAt returns the hash after an earlier entry, or false if that entry is too old.
func (s *State) ChainAt(i Index) (uint64, bool) {
	if c := s.recent[uint64(i)%recentChecks]; c.Index == i && i > 0 {
		return c.Hash, true
	}
	return 0, false
}
