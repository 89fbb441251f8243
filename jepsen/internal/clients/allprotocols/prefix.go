package main

import (
	"context"
	"slices"
	"strings"
	"time"
)

// prefixRestMax is how long a client rests after it has requested a prefix. The names below a
// prefix that is always awaited would never be granted to a try.
const prefixRestMax = 4 * ttl

// isPrefix reports whether clients request a name as a prefix lock.
func isPrefix(name string) bool { return strings.HasSuffix(name, "/") }

// prefixesOf returns the prefixes above any of the names.
func prefixesOf(names []string) (all []string) {
	for _, name := range names {
		for i := range name {
			if prefix := name[:i+1]; isPrefix(prefix) && !slices.Contains(all, prefix) {
				all = append(all, prefix)
			}
		}
	}
	return all
}

// seldom makes a client rest after each attempt.
func seldom(lock locker) locker {
	return func(ctx context.Context, c *client, name string) (*hold, error) {
		c.backOff = time.Duration(c.rng.Int64N(int64(prefixRestMax)))
		return lock(ctx, c, name)
	}
}
