package wholecluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// A percentile is the share of faults, in percent, that must stay within their limits.
type percentile int

const (
	// kindPercentile applies to each kind of fault, and so notices if one kind becomes slower.
	kindPercentile percentile = 90
	// overallPercentile applies to all faults together, and so notices a longer tail.
	overallPercentile percentile = 99
	// outliersMin is how many excessive faults a percentile must allow before it gives a verdict.
	// With fewer, the rare tails of a correct cluster would fail the test.
	outliersMin = 3
)

// outliers returns how many of n faults lie above the percentile.
func (p percentile) outliers(n int) int { return n * int(100-p) / 100 }

// A distribution is a set of costs with the percentile that applies to it.
type distribution struct {
	name string
	costs
	percentile percentile
}

// distributionsOf returns a distribution for each kind, and one of all costs.
func distributionsOf(all costs, kinds []string) (each []distribution) {
	for _, kind := range kinds {
		each = append(each, distribution{kind, all.ofKind(kind), kindPercentile})
	}
	return append(each, distribution{"all", all, overallPercentile})
}

func (d distribution) isTooSmall() bool { return d.percentile.outliers(len(d.costs)) < outliersMin }

// check returns nil if there are enough samples, and their percentile is within the limits.
func (d distribution) check() error {
	if d.isTooSmall() {
		return fmt.Errorf("%s: %d samples are too few for the %dth percentile", d.name, len(d.costs), d.percentile)
	}
	if allowed := d.percentile.outliers(len(d.costs)); d.excessive() > allowed {
		return fmt.Errorf("%s: %d of %d faults exceeded their limit or failed a call, and the %dth percentile allows %d",
			d.name, d.excessive(), len(d.costs), d.percentile, allowed)
	}
	return nil
}

func checkAll(each []distribution) (err error) {
	for _, d := range each {
		err = errors.Join(err, d.check())
	}
	return err
}

// gapAt returns the gap at a percentile, by nearest rank, or 0 without samples.
func (all costs) gapAt(p percentile) time.Duration {
	if len(all) == 0 {
		return 0
	}
	sorted := slices.SortedFunc(slices.Values(all), func(a, b cost) int { return cmp.Compare(a.gap, b.gap) })
	return sorted[len(all)-1-p.outliers(len(all))].gap
}

// tableOf shows for how many seconds grants stopped.
func tableOf(each []distribution) string {
	var table strings.Builder
	fmt.Fprintf(&table, "%-24s %7s %6s %6s %6s %7s %9s %7s\n",
		"seconds without a grant", "samples", "median", "90 %", "99 %", "longest", "excessive", "allowed")
	for _, d := range each {
		fmt.Fprintf(&table, "%-24s %7d %6.2f %6.2f %6.2f %7.2f %9d %7d\n", d.name, len(d.costs),
			d.gapAt(50).Seconds(), d.gapAt(90).Seconds(), d.gapAt(99).Seconds(), d.gapAt(100).Seconds(),
			d.excessive(), d.percentile.outliers(len(d.costs)))
	}
	return table.String()
}

func TestPercentiles(t *testing.T) {
	quick := func(kind string, n int) costs { return slices.Repeat(costs{{kind: kind, gap: 1, limit: 1}}, n) }
	slow := func(kind string, n int) costs { return slices.Repeat(costs{{kind: kind, gap: 2, limit: 1}}, n) }
	lossy := slices.Repeat(costs{{kind: "b", gap: 1, limit: 1, failedCall: true}}, 4)
	for want, all := range map[string]costs{
		"":                     slices.Concat(quick("a", 270), quick("b", 27), slow("b", 3)),
		"b: 0 samples":         quick("a", 300),
		"b: 29 samples":        slices.Concat(quick("a", 300), quick("b", 29)),
		"all: 299 samples":     slices.Concat(quick("a", 269), quick("b", 30)),
		"b: 4 of 39 faults":    slices.Concat(quick("a", 400), quick("b", 35), slow("b", 4)),
		"b: 4 of 30 faults":    slices.Concat(quick("a", 400), quick("b", 26), lossy),
		"all: 4 of 304 faults": slices.Concat(quick("a", 150), quick("b", 150), slow("a", 2), slow("b", 2)),
	} {
		each := distributionsOf(all, []string{"a", "b"})
		if want == "" {
			assert.NoError(t, checkAll(each), tableOf(each))
			continue
		}
		assert.ErrorContains(t, checkAll(each), want, tableOf(each))
	}
	assert.EqualValues(t, 1, slices.Concat(slow("a", 1), quick("a", 9)).gapAt(90))
	assert.EqualValues(t, 2, slices.Concat(slow("a", 2), quick("a", 8)).gapAt(90))
}
