package backendtest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/lockd-io/lockd/test/story"
)

// TestWhatIsReplayed checks testdata/replayed.txt, which lists how much of each storybook is
// replayed through backends, and why the rest is not. The flag -rewrite updates the file.
func TestWhatIsReplayed(t *testing.T) {
	datadriven.RunTest(t, "testdata/replayed.txt", func(t *testing.T, _ *datadriven.TestData) string {
		var list strings.Builder
		books := story.Books()
		whole := 0
		for _, name := range slices.Sorted(maps.Keys(books)) {
			sent, ofNodes, why := 0, 0, ""
			datadriven.RunTestFromString(t, books[name], func(t *testing.T, d *datadriven.TestData) string {
				if d.Cmd != "entry" || why != "" {
					return d.Expected
				}
				e, _, _ := story.Entry(t, d, 0, 1)
				why = whyEnds(&e)
				if why != "" {
					why = fmt.Sprintf("; ends at line %s, before %s", d.Pos[strings.LastIndex(d.Pos, ":")+1:], why)
					return d.Expected
				}
				for i := range e.Commands {
					if e.Commands[i].Op.ClientMaySend() {
						sent++
					} else {
						ofNodes++
					}
				}
				return d.Expected
			})
			if slices.Contains(withoutClients, name) != (sent == 0) {
				t.Errorf("%s has %d commands of clients", name, sent)
			}
			fmt.Fprintf(&list, "%s: %d", name, sent)
			if ofNodes > 0 {
				fmt.Fprintf(&list, ", without %d that only nodes send", ofNodes)
			}
			if why == "" {
				whole++
			}
			list.WriteString(why + "\n")
		}
		fmt.Fprintf(&list, "to the end: %d of %d books\n", whole, len(books))
		return list.String()
	})
}
