package service

import (
	"context"
	"sync"

	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// unreadSpared is how many reply bytes a connection may leave unread even when its identity's other
// connections have used up the quota.
const unreadSpared = 64 << 10

// Begin counts a client's request until end is called, and admits the connection if it is still
// pending. Every protocol calls it before doing anything for a request, or once per connection if a
// connection serves one client. The error is a *usage.Excess.
func (s *Service) Begin(who *access.Caller, by usage.Rank) (end func(), err error) {
	if err := Admit(who, by); err != nil {
		return nil, err
	}
	return s.Take(who, usage.Requests, 1, by)
}

// Run admits a short request that has been read completely; ctx must come from Arrived. It may
// block until the identity's earlier requests finish. Call Yield before the request blocks on other
// clients or its own, and when it ends.
func (s *Service) Run(ctx context.Context, who *access.Caller) {
	g := &s.Usage.Of(who.IdentityOrAddress()).Running
	g.Enter()
	r := requestOf(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.gate = g
}

// Yield lets the identity's next request run. It does nothing if ctx has no running request.
func Yield(ctx context.Context) {
	r := requestOf(ctx)
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.gate != nil {
		r.gate.Leave()
		r.gate = nil
	}
}

// Open admits a new stream. It may block until the identity's earlier streams have opened. Call
// leave before the stream blocks on its client; further calls do nothing.
func (s *Service) Open(who *access.Caller) (leave func()) {
	g := &s.Usage.Of(who.IdentityOrAddress()).Opening
	g.Enter()
	return sync.OnceFunc(g.Leave)
}

// Admit is the part of Begin that concerns the connection.
func Admit(who *access.Caller, by usage.Rank) error {
	conn := who.Usage()
	if conn == nil {
		return nil
	}
	if err := conn.Admit(who.IdentityOrAddress(), by); err != nil {
		return err
	}
	return CheckUnread(conn)
}

// CheckUnread returns a *usage.Excess if the client must read its replies before it gets more.
func CheckUnread(conn *usage.Conn) error { return conn.Check(usage.UnreadBytes, unreadSpared) }

// TakeUnread counts a reply or stream message that stays in memory until the client reads it.
// Return the bytes with conn.Add. If the error is a *usage.Excess, the message must be dropped.
func TakeUnread(conn *usage.Conn, bytes int) error {
	return conn.Take(usage.UnreadBytes, bytes, unreadSpared)
}

// SmallReply is the space that a request reserves for its reply up front, so that only larger
// replies can be rejected after the request has run. Lock replies are smaller.
const SmallReply = 8 << 10

// Take counts n more of a resource for a client until free is called. The error is a *usage.Excess.
func (s *Service) Take(who *access.Caller, r usage.Resource, n int, by usage.Rank) (free func(), err error) {
	return s.Usage.Take(who.IdentityOrAddress(), r, n, by)
}

// Meter returns a meter for the bytes of a client's large request.
func (s *Service) Meter(who *access.Caller, by usage.Rank) *usage.Meter {
	return s.Usage.Of(who.IdentityOrAddress()).Meter(by)
}
