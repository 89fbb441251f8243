package redis

import (
	"fmt"
	"strings"
	"sync"
)

// slotsMax is the number of hash slots in a Redis Cluster.
const slotsMax = 16384

// tagOf returns a key's hash tag, if any. Keys with the same tag share a slot.
func tagOf(key string) string {
	_, after, _ := strings.Cut(key, "{")
	tag, _, found := strings.Cut(after, "}")
	if !found {
		return ""
	}
	return tag
}

// slotOf returns a key's hash slot.
func slotOf(key string) int {
	if tag := tagOf(key); tag != "" {
		key = tag
	}
	// CRC-16/XMODEM
	sum := uint16(0)
	for i := range len(key) {
		sum ^= uint16(key[i]) << 8
		for range 8 {
			if sum&0x8000 != 0 {
				sum = sum<<1 ^ 0x1021
			} else {
				sum <<= 1
			}
		}
	}
	return int(sum) % slotsMax
}

// tags returns a hash tag for each slot.
var tags = sync.OnceValue(func() []string {
	all := make([]string, slotsMax)
	for i, missing := 0, slotsMax; missing > 0; i++ {
		tag := fmt.Sprint(i)
		if slot := slotOf(tag); all[slot] == "" {
			all[slot] = tag
			missing--
		}
	}
	return all
})
