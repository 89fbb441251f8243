package admin_test

import (
	"context"
	"fmt"
	"log"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// Replace a failed node of a running cluster.
func ExampleOperator() {
	operator, err := remote.Open([]string{"10.0.0.1:7600", "10.0.0.2:7600"}, remote.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer operator.Close()

	change := admin.MemberChange{Action: admin.ReplaceMember, Old: "n3", ID: "n4", Address: "10.0.0.4:7600"}
	err = operator.ChangeMembers(context.Background(), change, func(step string) { fmt.Println(step) })
	if err != nil {
		log.Fatal(err)
	}
}

// List the nodes that keep an upgrade from being finalized.
func ExampleUpgrade_Missing() {
	// A dry run of Operator.Finalize returns such a report.
	upgrade := admin.Upgrade{Level: 1, Latest: 2, Nodes: []admin.NodeLevel{
		{ID: "n1", Latest: 2},
		{ID: "n2", Latest: 1},
		{ID: "n3"},
	}}
	for _, reason := range upgrade.Missing() {
		fmt.Println(reason)
	}
	// Output:
	// n2 runs a build that only supports level 1
	// n3 does not respond
}
