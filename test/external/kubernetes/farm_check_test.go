//go:build root && external && long

package kubernetes

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/internal/overlap"
)

// licenses is the limit of the farm's semaphore.
const licenses = 2

// farmViolations describes the work in the farm's logs that its locks should have prevented.
func farmViolations(lines []line) (found []string) {
	report := func(lock string, holds []overlap.Hold[line]) {
		for _, violation := range violations(holds) {
			found = append(found, lock+": "+violation)
		}
	}
	builds := holdsOf("building", lines)
	report("poller", holdsOf("polling", lines))
	for _, device := range []string{"device/1", "device/2", "device/3"} {
		report(device, buildsOn(device, builds))
	}

	freeze := holdsOf("freezing", lines)
	for _, b := range builds {
		b.Shared = true
		freeze = append(freeze, b)
	}
	slices.SortStableFunc(freeze, func(a, b overlap.Hold[line]) int { return cmp.Compare(a.From, b.From) })
	report("freeze", freeze)

	if most, last := mostAtOnce(builds); most > licenses {
		found = append(found, fmt.Sprintf("licenses: %d builds at once, with %v", most, last))
	}
	cleaned := make(map[string]line)
	for _, l := range cleanupsOf(lines) {
		slot := strings.Fields(l.text)[2]
		if first, done := cleaned[slot]; done {
			found = append(found, fmt.Sprintf("cleanup: a slot twice: %v, and %v", first, l))
		}
		cleaned[slot] = l
	}
	return found
}

func buildsOn(device string, builds []overlap.Hold[line]) []overlap.Hold[line] {
	return slices.DeleteFunc(slices.Clone(builds), func(b overlap.Hold[line]) bool {
		return !strings.Contains(b.Record.text, device)
	})
}

func cleanupsOf(lines []line) []line {
	return slices.DeleteFunc(slices.Clone(lines), func(l line) bool {
		return !strings.HasPrefix(l.text, "INFO cleaned ")
	})
}

// mostAtOnce returns the highest number of holds at one moment, and the line that began it.
func mostAtOnce(holds []overlap.Hold[line]) (most int, last *line) {
	var ends []int64
	for _, h := range holds {
		ends = append(slices.DeleteFunc(ends, func(end int64) bool { return end <= h.From }), h.To)
		if len(ends) > most {
			most, last = len(ends), h.Record
		}
	}
	return most, last
}

// The farm's checks find a violation of each lock.
func TestFarmViolations(t *testing.T) {
	const (
		one   = "a building token=2 devices=device/1;"
		two   = "b building token=3 devices=device/2;"
		ended = "a stopped building token=2;"
	)
	for history, want := range map[string]string{
		one + two + ended + "b stopped building token=3;c freezing token=4":          "",
		one + ended + "b building token=3 devices=device/1":                          "",
		one + "b building token=3 devices=device/2,device/1;" + ended + "c idle":     "device/1",
		one + two + "c building token=4 devices=device/3;" + ended + "b still alive": "licenses",
		one + "c freezing token=3;" + ended + "c idle":                               "freeze",
		"c freezing token=1;" + one + "c stopped freezing token=1":                   "freeze",
		"a polling token=1;b polling token=2;a stopped polling token=1":              "poller",
		"a cleaned slot=1 since=0;b cleaned slot=2 since=1":                          "",
		"a cleaned slot=1 since=0;b cleaned slot=1 since=1":                          "cleanup",
	} {
		if got, _, _ := strings.Cut(strings.Join(farmViolations(linesOf(history)), ""), ":"); got != want {
			t.Errorf("%s: got %q; want %q", history, got, want)
		}
	}
}
