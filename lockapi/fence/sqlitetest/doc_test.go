// Package sqlitetest tests fence.Table with SQLite. It is a separate module so that lockd's users
// do not depend on the driver. Run it with:
//
//	go test -C lockapi/fence/sqlitetest
package sqlitetest
