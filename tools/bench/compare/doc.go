// Package compare holds the harness programs that need third-party lock libraries. It is a
// separate module so that those libraries do not become dependencies of lockd's users.
//
//	go run -C tools/bench/compare ./local
//	go run -C tools/bench/compare ./redis -lockd=$PWD/bin/lockd
package compare
