// Package leased lets a process open a backend on behalf of clients in other processes.
//
// A local:// session normally ends with the process that opened the directory. That would free the
// locks of a client that is still working, so such a process asks for leased sessions instead:
//
//	b, err := backend.Open(leased.Sessions(ctx), url)
//
// They keep their TTL, and outlive the process. The backend confirms that with
// capability.Set.Expiry. Backends whose sessions are always leased ignore the request.
package leased

import "context"

type key struct{}

// Sessions returns a context that asks the backend that is opened with it for leased sessions.
func Sessions(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// Requested reports whether ctx derives from the result of Sessions.
func Requested(ctx context.Context) bool { return ctx.Value(key{}) != nil }
