package codec

// Mix adds x to h (the finalizer of Austin Appleby's MurmurHash3).
func Mix(h, x uint64) uint64 {
	h ^= x
	h ^= h >> 33
	h *= 0xff51afd7ed558ccd
	h ^= h >> 33
	h *= 0xc4ceb9fe1a85ec53
	h ^= h >> 33
	return h
}

// MixString adds s and its length to h.
func MixString(h uint64, s string) uint64 {
	h = Mix(h, uint64(len(s)))
	for ; len(s) >= 8; s = s[8:] {
		h = Mix(h, uint64(s[0])|uint64(s[1])<<8|uint64(s[2])<<16|uint64(s[3])<<24|
			uint64(s[4])<<32|uint64(s[5])<<40|uint64(s[6])<<48|uint64(s[7])<<56)
	}
	tail := uint64(0)
	for i := 0; i < len(s); i++ {
		tail = tail<<8 | uint64(s[i])
	}
	return Mix(h, tail)
}
