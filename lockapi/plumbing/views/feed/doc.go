// Package feed retains a state machine's recent changes for any number of followers, including
// those that arrive later. It is for backends that run the state machine in process.
//
//	changes.Add(at, state.Changes()) // after each entry
//	...
//	for events, err := range changes.Watch(ctx, backend.WatchQuery{Prefix: "jobs/", After: after}) {
//
// A feed never waits for a follower: one that falls behind gets backend.ErrCompacted. Its memory is
// bounded (limits.go) for any changes. A watch costs nothing while only other names change, apart
// from an occasional empty batch. Many busy watches get fewer and larger batches (crowd.go).
package feed
