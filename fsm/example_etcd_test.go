package fsm_test

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// An etcd client takes a lock by creating the key NAME/ID, attached to the lease ID. A node sends
// the client's requests in its own session.
func Example_etcd() {
	grant := keyspace.Request{Kind: keyspace.Grant, Lease: 7, TTL: 60}
	put := keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{
		{Kind: keyspace.Put, Interval: keyspace.Interval{Key: "deploy/7"}, Lease: 7},
	}}}
	command := func(seq api.Seq, r *keyspace.Request) api.Command {
		body := fsm.AppendKeyspaceRequest(nil, r)
		return api.Command{Op: api.OpKeyspace, Session: 1, Seq: seq, Body: string(body)}
	}
	state := fsm.New()
	state.Apply(1, 1, &fsm.Entry{Term: 1, Commands: []api.Command{
		{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, Secret: api.Secret{1}, TTL: api.Hour},
		command(1, &grant),
		command(2, &put),
	}})

	view := state.View()
	lease, keys := view.Keyspace().Lease(7)
	fmt.Println("TTL:", lease.TTL, "keys:", keys)
	fmt.Println("holders of deploy:", view.Lock("deploy").Holds)
	// Output:
	// TTL: 60 keys: [deploy/7]
	// holders of deploy: 1
}
