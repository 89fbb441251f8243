package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// A status says whether a group's last result holds for the worktree.
type status struct {
	group
	Accepted bool    `json:"accepted"`
	Last     *result `json:"last"` // nil if the group has never run
	// Changed lists the product's files that have changed since. It is nil if they are unknown.
	Changed []string `json:"changed"`
}

func (t tier) statusOf(g group, product string) (s status, err error) {
	s.group = g
	if s.Last, err = t.lastResult(g.Name); s.Last == nil {
		return s, err
	}
	base := s.Last.Commit
	if s.Last.Product == product {
		base = "HEAD"
	} else if !t.hasCommit(base) {
		return s, nil
	}
	changed, err := t.changedSince(base)
	s.Changed = append([]string{}, slices.DeleteFunc(changed, isOutsideProduct)...)
	s.Accepted = s.Last.Outcome == passed && len(s.Changed) == 0
	return s, err
}

// printStatus prints the status of each group, and returns the exit code.
func (t tier) printStatus(groups []group, asJSON bool) (code int, err error) {
	product, err := t.productDigest()
	if err != nil {
		return 0, err
	}
	var all []status
	for _, g := range groups {
		s, err := t.statusOf(g, product)
		if err != nil {
			return 0, err
		}
		if !s.Accepted {
			code = exitFailed
		}
		all = append(all, s)
	}
	if asJSON {
		encoder := json.NewEncoder(t.out)
		encoder.SetIndent("", "  ")
		return code, encoder.Encode(all)
	}
	return code, t.printTable(all)
}

func (t tier) table() *tabwriter.Writer { return tabwriter.NewWriter(t.out, 0, 0, 2, ' ', 0) }

func (t tier) printTable(all []status) error {
	table := t.table()
	fmt.Fprintln(table, "GROUP\tRESULT\tCOMMIT\tDATE\tTOOK\tCHANGED IN THE PRODUCT SINCE")
	var remaining []string
	for _, s := range all {
		if !s.Accepted {
			remaining = append(remaining, s.Name)
		}
		if s.Last == nil {
			fmt.Fprintf(table, "%s\tnot run\t-\t-\t-\t-\n", s.Name)
			continue
		}
		took := (time.Duration(s.Last.Seconds) * time.Second).String()
		if s.Last.Long {
			took += " (long)"
		}
		fmt.Fprintf(table, "%s\t%s\t%.8s\t%s\t%s\t%s\n",
			s.Name, s.Last.Outcome, s.Last.Commit, s.Last.Date.Format(time.DateOnly), took, s.changes())
	}
	fmt.Fprintf(table, "\nAccepted: %d of %d.\n", len(all)-len(remaining), len(all))
	if len(remaining) > 0 {
		fmt.Fprintln(table, "Still to run: .ci/nightly", strings.Join(remaining, " "))
	}
	return table.Flush()
}

func (s *status) changes() string {
	switch {
	case s.Changed == nil:
		return "some files: fetch that commit to list them"
	case len(s.Changed) == 0:
		return "nothing"
	}
	return some(s.Changed)
}

// some names the first few files, and counts the rest.
func some(files []string) string {
	const named = 2
	if len(files) <= named {
		return strings.Join(files, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(files[:named], ", "), len(files)-named)
}
