// Package stored tests that this build opens what earlier builds have stored. Each directory in
// testdata is named after a commit, and has files that a real build of that commit wrote:
//
//	backup          a backup
//	wal.tar.gz      a node's data directory, with a snapshot and later log entries
//	boltdb.tar.gz   the same, with the other log store
//	local.tar.gz    a local:// directory
//
// Beside each, a JSON file has what that build reported about its contents: see package sample.
// Builds before the first release have only a backup, since no other file of theirs still opens.
//
// These files stand for users' data, so never change or delete one. If a test fails, fix the code.
// A release adds its own with the program in the directory write.
package stored
