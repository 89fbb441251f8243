// Package sqlite tests fence.Table with SQLite. Run it with:
//
//	go test -C test/external/linked/sqlite
package sqlite
