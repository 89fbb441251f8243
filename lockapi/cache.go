package lockapi

import "time"

// WithCache returns a copy of m whose lock the client keeps for up to d after Release. Until
// another request wants the lock, the next acquire through this client with WithCache succeeds
// locally, without a message. The client returns an unused lock as soon as it is wanted, and one in
// use at its Release. d is at least 10 ms, or 0 for no caching. If handles of one name disagree,
// the d and the note of the acquire that went to the service apply.
//
// Each hold still has its own Grant and token, and a local acquire checks the lease like
// Grant.Valid. Two things change:
//
//   - Tokens increase per name, not across names, and not from one reader to the next. A resource
//     that one name protects can check them as before.
//   - If this process dies or is paused, its unused locks delay others for up to 5 s. A hold that
//     is less than three seconds old is lost after 4.5 s without a response, whatever the TTL.
//
// Caching is an optimization that the client skips for names that others often want. Acquires
// return ErrInvalid for a prefix lock, and together with WithReentrantOwner,
// WithHoldKey, WithMinHold or WithMaxHold. They return ErrUnsupported without
// capability.Set.Caching. docs/guide/caching.md has the details.
//
// Experimental: it can change or be removed in a minor release.
func (m *Mutex) WithCache(d time.Duration) *Mutex { return &Mutex{m.q.withCache(d)} }

// WithCache returns a copy of m whose read and write locks the client keeps for up to d after
// Release: see Mutex.WithCache. A writer waits until every reader's client has returned the lock.
//
// Experimental: it can change or be removed in a minor release.
func (m *RWMutex) WithCache(d time.Duration) *RWMutex { return &RWMutex{m.q.withCache(d)} }

func (q request) withCache(d time.Duration) request { q.Cache = d; return q }

// CacheStats counts what a client's cached locks have saved and cost.
//
// Experimental: it can change or be removed in a minor release.
type CacheStats struct {
	Cached        int    // grants in the cache now, whether or not they are in use
	LocalAcquires uint64 // acquires that sent no message
	Recalls       uint64 // grants that became wanted: cached ones, and those that Grant.Wanted watched
}

// CacheStats returns the counts since the client was created. It sends nothing, and takes time in
// proportion to the number of cached grants.
//
// Experimental: it can change or be removed in a minor release.
func (c *Client) CacheStats() CacheStats { return CacheStats(c.engine.CacheStats()) }
