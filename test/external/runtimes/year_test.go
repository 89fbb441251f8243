//go:build external && linux

package runtimes

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	yearBegins = 1798761600 - 30 // just before 2027, in Unix seconds
	yearEnds   = yearBegins + 365*24*60*60
	day        = 24 * time.Hour
)

// yearExpressions are those that every scheduler accepts. Clocks change on Sundays, so the frequent
// ones leave out other days, which would only take time.
func yearExpressions() []string {
	return []string{
		"0 12 * * *", "0 0 * * *", "0 3 * * *", "0 3 * * mon-fri", "0 3 1 * *", "30 2 * * sun",
		"45 1 * * *", "0 2 * * *", "15 2 * * *", "30 2 * * *", // skipped or repeated in some zone
		"15,45 2 * * *", "30 1-3 * * *", "0,30 1,2 * * *",
		"0,30 0-22 * 3,4,10,11 sun", "0,30 0-23 * 3,4,10,11 sun", // only the second is periodic
		"0 * * * sat,sun", "30 * * * sun", "0 */2 * * *", "30 */2 * * sun", "0 */6 * * *",
		"*/20 * * 3,4,10,11 sun", "*/20 2 * * *", "5-55/25 8-18/5 * * sun",
		"0 3 13 * fri", "0 3 */2 * fri", "0 3 1-7 * mon", "0 3 */10 */3 *",
	}
}

// TestYear passes a year of each scheduler's real firings through a node's evaluator, state machine
// and alarms: see the package comment.
func TestYear(t *testing.T) {
	// A process has only one zone database, so this one has both versions as directories.
	dir := t.TempDir()
	for _, name := range []string{"zones-old", "zones-new"} {
		require.NoError(t, os.Symlink(cached(t, name, "share", "zoneinfo"), filepath.Join(dir, name)))
	}
	t.Setenv("ZONEINFO", dir)
	for _, s := range yearSchedulers(t) {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			meant := s.fire(t, "UTC")
			for _, zone := range []string{"Europe/Berlin", "America/Vancouver", "Australia/Lord_Howe"} {
				t.Run(filepath.Base(zone), func(t *testing.T) {
					fired := s.fire(t, zone)
					if zone == "Europe/Berlin" {
						s.checkDialect(t, fired)
					}
					// In Node.js's own database, Vancouver still changes its clocks.
					// Whitehorse has the offsets that Vancouver should have.
					if outdated := s.checkYear(t, zone, meant, fired); outdated {
						require.False(t, s.checkYear(t, zone, meant, s.fire(t, "America/Whitehorse")),
							"want current offsets")
					}
				})
			}
		})
	}
}

// checkYear checks the firings against both nodes, and reports whether they follow outdated rules.
func (s scheduler) checkYear(t *testing.T, zone string, meant, fired map[string][]firing) (outdated bool) {
	host := hostZone(t, fired["0 12 * * *"], "zones-new/"+zone, "zones-old/"+zone)
	outdated = host.String() == "zones-old/"+zone
	for _, database := range []string{"zones-old", "zones-new"} {
		runs, lost := 0, 0
		for expression := range meant {
			y := newYear(t, api.Schedule{Expression: expression, TZ: database + "/" + zone, Days: s.days}, host)
			y.hostIsWrong = outdated && database == "zones-new"
			y.run(meant[expression], fired[expression])
			runs, lost = runs+y.runs, lost+y.lost
		}
		t.Logf("host %v, node %s: %d runs; the scheduler lost %d", host, database, runs, lost)
	}
	return outdated
}

// hostZone returns the zone that has the firings' offsets.
func hostZone(t *testing.T, fired []firing, names ...string) *time.Location {
	for _, name := range names {
		zone, err := time.LoadLocation(name)
		require.NoError(t, err)
		if !slices.ContainsFunc(fired, func(f firing) bool { return !reading(f.In(zone)).Equal(reading(f)) }) {
			return zone
		}
	}
	t.Fatalf("the scheduler's offsets are those of none of %v", names)
	return nil
}

// reading returns the minute that t's clock shows, as a time in UTC.
func reading(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second).Truncate(time.Minute)
}
