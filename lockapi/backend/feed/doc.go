// Package feed keeps the latest changes of a lock machine, for any number of followers, also for those who come later. Backends that have a machine in
// this process use it.
//
//	changes.Add(at, state.Changes()) // after each entry
//	...
//	for events, err := range changes.Watch(ctx, "jobs/", after) {
//
// It never waits for a follower: one that is too slow gets backend.ErrTooLate. Its memory is limited (limits.go), whatever the changes are.
package feed
