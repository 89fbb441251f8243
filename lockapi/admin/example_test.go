package admin_test

import (
	"fmt"

	"github.com/lockd-io/lockd/lockapi/admin"
)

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
