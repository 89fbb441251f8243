// Package election implements leader election among processes. The holder of a mutex is the leader.
//
//	seat := election.New(client, "scheduler", "host-7")
//	err := seat.Run(ctx, func(ctx context.Context, token lockapi.Token) error {
//		return schedule(ctx, token) // ctx is canceled when leadership is lost
//	})
//
// Run returns when that function fails, so a service calls it in a loop, with a pause: see
// examples/fleet in the repository.
//
// Candidates are elected in the order in which they started campaigning. If the leader resigns, the
// next candidate takes over immediately. If it crashes, the next takes over after the TTL of the
// leader's client (lockapi.Options).
//
// In the service's state, at most one candidate leads at a time. But a paused leader can resume
// without knowing that it was deposed. Send the token with each write to a resource that rejects
// lower tokens: see package lockapi/fence.
package election
