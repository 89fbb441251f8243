package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/lockd-io/lockd/internal/usertext"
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
		fmt.Fprintf(w, "%s\t%s\t%s\n", Printable(d.ID), Printable(d.Address), Printable(waitsFor(d, &s)))
	}
	if fleet := diagnose.FleetOf(&s); fleet != nil {
		fmt.Fprintf(w, "\n%s\n", Printable(fleet.Summary))
	}
}

// waitsFor returns what an operator must do about a discovered node.
func waitsFor(d admin.DiscoveredNode, s *admin.Status) string {
	members := s.Nodes
	switch i := slices.IndexFunc(members, func(n admin.NodeStatus) bool { return n.ID == d.ID }); {
	case s.Leader == "": // only a leader can change the members
		return "a leader: see lockd doctor"
	case i < 0:
		return usertext.Command("lockd members add", d.ID, d.Address)
	case members[i].Alive && members[i].Address != d.Address:
		return "an ID that no running member has"
	default:
		return usertext.Command("lockd members replace", d.ID, d.ID, d.Address)
	}
}
