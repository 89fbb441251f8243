package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
)

// PrintMembers prints a cluster's members and the nodes that wait to be added, with tabs between
// the columns, and a fleet's summary.
func PrintMembers(w io.Writer, s admin.Status) {
	zones := slices.ContainsFunc(s.Nodes, func(n admin.NodeStatus) bool { return n.Zone != "" })
	row := func(id, address, role, alive, zone string) {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s", Printable(id), Printable(address), role, alive)
		if zones {
			fmt.Fprintf(w, "\t%s", Printable(cmp.Or(zone, "-")))
		}
		fmt.Fprintln(w)
	}
	row("NODE", "ADDRESS", "ROLE", "ALIVE", "ZONE")
	for _, n := range s.Nodes {
		role := diagnose.Role(&s, n)
		if n.Leaving {
			role += ", leaving"
		}
		row(n.ID, n.Address, role, map[bool]string{true: "yes", false: "no"}[n.Alive], n.Zone)
	}
	if len(s.Discovered) > 0 {
		fmt.Fprintln(w, "\nDISCOVERED\tADDRESS\tWAITS FOR")
	}
	for _, d := range s.Discovered {
		id, address := Printable(d.ID), Printable(d.Address)
		action := "add"
		if slices.ContainsFunc(s.Nodes, func(n admin.NodeStatus) bool { return n.ID == d.ID }) {
			action = "replace " + id
		}
		fmt.Fprintf(w, "%s\t%s\tlockd members %s %s %s\n", id, address, action, id, address)
	}
	if fleet := diagnose.FleetOf(&s); fleet != nil {
		fmt.Fprintf(w, "\n%s\n", fleet.Summary)
	}
}
