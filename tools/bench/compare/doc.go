// Package compare holds the harness programs that need third-party lock libraries. It is a
// separate module so that those libraries do not become dependencies of lockd's users.
//
//	local    make bench WITH=local
//	redis    make bench WITH=redis
package compare
