package keyspace_test

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm/keyspace"
)

// A key changes at most once per revision, so a transaction must not both put and delete it. The
// example "etcd" of package fsm shows how a key takes a lock.
func ExampleDuplicateKey() {
	put := keyspace.Op{Kind: keyspace.Put, Interval: keyspace.Interval{Key: "deploy/7"}}
	remove := keyspace.Op{Kind: keyspace.Delete, Interval: keyspace.Interval{Key: "deploy/7"}}
	fmt.Printf("%q\n", keyspace.DuplicateKey([]keyspace.Op{put}))
	fmt.Printf("%q\n", keyspace.DuplicateKey([]keyspace.Op{put, remove}))
	// Output:
	// ""
	// "deploy/7"
}
