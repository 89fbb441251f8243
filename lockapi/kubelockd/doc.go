// Package kubelockd runs the leader election of client-go and controller-runtime on lockd instead
// of a Lease, so that the candidates can be in different Kubernetes clusters.
//
//	options.LeaderElection = true
//	options.LeaderElectionResourceLockInterface = kubelockd.New(client, "operator")
//
// The leader holds the mutex, and stores client-go's record as its value at every renewal. The
// backend must support stored values. Coordinated leader election is not supported.
//
// # Why two candidates never lead
//
// A lock cannot stop client-go's leader. It stops by itself, RetryPeriod plus RenewDeadline after
// its last successful renewal, and can have lost the mutex long before. So the mutex alone does not
// elect a successor: the record must also have been unchanged for a term. That is
// LeaseDuration, as with a Lease, or longer if the leader could outlast nine tenths of it. This
// covers all timings that client-go accepts, a slewed clock, any session TTL, a closed client and a
// forced release. Until a new leader has renewed twice, its timings are unknown, and the term is
// over twice as long.
//
// A leader that steps down (ReleaseOnCancel) is replaced without that wait.
//
// Only candidates observe the term, so use the name for nothing else. As with any lease, a process
// that was paused can act after its term: see Lock.Token.
//
// Experimental: it can change or be removed in a minor release.
package kubelockd
