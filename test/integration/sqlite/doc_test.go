// Package sqlite tests fence.Table with SQLite. Run it with:
//
//	go test -C test/integration/sqlite
package sqlite
