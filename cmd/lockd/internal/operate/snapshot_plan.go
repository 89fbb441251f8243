package operate

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/display"
)

// A plan is a backup.Plan for people and scripts.
type plan struct {
	GraceMS int64         `json:"grace_ms"` // nothing is granted for this long
	Values  int           `json:"values"`
	Jobs    int           `json:"jobs"`
	Keys    int           `json:"keys"`  // etcd keys without a lease
	Holds   []plannedHold `json:"holds"` // those without an expiry first, then the longest; never null

	Conversion *conversion `json:"conversion,omitempty"` // absent unless the backup has an earlier format
}

// A conversion says what a restore omits of a backup of an earlier format.
type conversion struct {
	Format         string        `json:"format"`
	Uncarried      []plannedHold `json:"uncarried"`       // holds that only --drop-hold omits; never null
	Guarded        []string      `json:"guarded"`         // prefixes of names that were also locked in Redis; never null
	HistoryTrimmed bool          `json:"history_trimmed"` // some jobs have lost their oldest runs, or their output
}

// A plannedHold is one name of a hold without a session.
type plannedHold struct {
	Name   string    `json:"name"`
	Holder string    `json:"holder"`
	Detail string    `json:"detail,omitempty"`
	Token  api.Token `json:"token,string"`
	// LastsMS counts from the end of the grace period. It is absent if the hold never expires.
	LastsMS int64 `json:"lasts_ms,omitempty"`
}

func planOf(b backup.Backup, o admin.Restore) plan {
	from := backup.PlanOf(b.State, b.Origin.Cover(o))
	p := plan{
		GraceMS: millisUp(from.Grace), Values: from.Values, Jobs: from.Jobs, Keys: from.Keys, Holds: holdsOf(from.Holds),
	}
	if c := b.Conversion; c != nil {
		p.Conversion = &conversion{
			Format: c.Format, Uncarried: holdsOf(c.Uncarried), Guarded: append([]string{}, c.Guarded...),
			HistoryTrimmed: c.HistoryTrimmed,
		}
	}
	return p
}

// holdsOf sorts holds in place, and describes them. The result is not nil.
func holdsOf(holds []fsm.Carried) []plannedHold {
	slices.SortStableFunc(holds, func(a, b fsm.Carried) int {
		return cmp.Compare(cmp.Or(b.Lasts, api.KeyTTLMax+1), cmp.Or(a.Lasts, api.KeyTTLMax+1))
	})
	all := make([]plannedHold, 0, len(holds))
	for _, h := range holds {
		all = append(all, plannedHold{
			Name: h.Name, Holder: display.Holder(&h.Holder), Detail: display.Detail(&h.Holder),
			Token: h.Holder.Token, LastsMS: millisUp(time.Duration(h.Lasts)),
		})
	}
	return all
}

// millisUp rounds up, so that only zero becomes 0.
func millisUp(d time.Duration) int64 { return (d + time.Millisecond - 1).Milliseconds() }

// listedHolds is how many holds the human-readable output shows.
const listedHolds = 50

// printKept prints what a restore and a fleet's recovery have in common.
func printKept(out io.Writer, p admin.RecoveryPlan) {
	fmt.Fprintf(out, "kept: %d values, %d jobs, %d etcd keys, %d holds without a session\n",
		p.Values, p.Jobs, p.Keys, p.Holds)
	if p.GraceMS > 0 {
		fmt.Fprintf(out, `nothing is granted for %v, until the lost cluster's leases have expired
note: if clients hold locks that last longer than that, stop them now
`, time.Duration(p.GraceMS)*time.Millisecond)
	}
}

func (p *plan) print(out io.Writer) error {
	printKept(out, admin.RecoveryPlan{
		GraceMS: p.GraceMS, Values: p.Values, Jobs: p.Jobs, Keys: p.Keys, Holds: len(p.Holds),
	})
	w := cli.Table(out)
	printHolds(w, "STAYS HELD", p.Holds)
	if len(p.Holds) > 0 && p.Holds[0].LastsMS == 0 {
		fmt.Fprintln(w, "\nA hold that was released after the backup is held again. If it has no expiry, ask its\n"+
			"holder, and end it with: lockd revoke --force NAME --token TOKEN")
	}
	if p.Conversion != nil {
		p.Conversion.print(w)
	}
	return w.Flush()
}

func (c *conversion) print(table io.Writer) {
	fmt.Fprintf(table, "\nconverted from format %s\n", c.Format)
	if len(c.Guarded) > 0 {
		fmt.Fprintf(table, "warning: the names that begin with %q were also locked in Redis, and are no longer: "+
			"a Redis client can hold one at the same time as a lockd client\n", c.Guarded)
	}
	if c.HistoryTrimmed {
		fmt.Fprintln(table, "warning: job history exceeds its limits, so the oldest runs or their output are omitted")
	}
	printHolds(table, "NOT CARRIED", c.Uncarried)
	if len(c.Uncarried) > 0 {
		fmt.Fprintln(table, "\nPrefix locks no longer exist. A restore omits each one that --drop-hold names.")
	}
}

func printHolds(table io.Writer, title string, holds []plannedHold) {
	if len(holds) == 0 {
		return
	}
	fmt.Fprintf(table, "\n%s\tFOR\tTOKEN\tHOLDER\tDETAIL\n", title)
	for _, h := range holds[:min(len(holds), listedHolds)] {
		name, lasts := cli.Printable(h.Name), "no expiry"
		if h.LastsMS > 0 {
			lasts = (time.Duration(h.LastsMS) * time.Millisecond).String()
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%s\t%.60s\n", name, lasts, h.Token, cli.Printable(h.Holder),
			cli.Printable(h.Detail))
	}
	if more := len(holds) - listedHolds; more > 0 {
		fmt.Fprintf(table, "%d more (--json lists all)\n", more)
	}
}
