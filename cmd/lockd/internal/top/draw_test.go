package top

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/gdamore/tcell/v2"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/transport/serving/overview"
)

// Each file scripts a session: "page" arrives from the cluster, "keys" are pressed, "after"
// advances the time, and "draw" prints the screen with its right edge and its styles.
func TestDraw(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, file string) {
		var m model
		now := time.Unix(0, 0)
		datadriven.RunTest(t, file, func(t *testing.T, d *datadriven.TestData) string {
			switch d.Cmd {
			case "page":
				page, err := parse([]byte(d.Input))
				if err != nil {
					return err.Error()
				}
				m.apply(update{page: page, lock: m.opened}, now)
			case "heartbeat":
				m.apply(update{}, now)
			case "lost":
				m.apply(update{err: operator.AllFailed(nil)}, now)
			case "after":
				var s int
				d.ScanArgs(t, "s", &s)
				now = now.Add(time.Duration(s) * time.Second)
			case "keys":
				for _, k := range strings.Fields(d.Input) {
					m.press(keyEvent(k), now)
				}
			case "draw":
				d.ScanArgs(t, "size", &m.width, &m.height)
				return shown(t, m.draw(now), m.width, m.height)
			case "summary":
				var all strings.Builder
				for _, l := range m.summary(now) {
					fmt.Fprintln(&all, l)
				}
				return all.String()
			default:
				t.Fatalf("%s: unknown command", d.Cmd)
			}
			return ""
		})
	})
}

// keyEvent returns the event for a key's name, or for a character.
func keyEvent(name string) *tcell.EventKey {
	if key, ok := map[string]tcell.Key{
		"down": tcell.KeyDown, "end": tcell.KeyEnd, "enter": tcell.KeyEnter, "escape": tcell.KeyEscape,
		"backspace": tcell.KeyBackspace2,
	}[name]; ok {
		return tcell.NewEventKey(key, 0, 0)
	}
	return tcell.NewEventKey(tcell.KeyRune, rune(name[0]), 0)
}

// Every view fits in a terminal of any size.
func TestEverySize(t *testing.T) {
	page := &overview.Page{
		Problem: "the node cannot trust its state", Nodes: make([]overview.Member, 9), Locks: make([]overview.Lock, 40),
	}
	for i := range page.Locks {
		page.Locks[i].Name = strings.Repeat("名", i) + strings.Repeat("é\u0301\x00", i)
	}
	page.Chosen = &overview.Detail{Lock: page.Locks[20], Recent: make([]overview.Event, 20)}
	page.Chosen.HolderCount, page.Chosen.WaiterCount, page.Chosen.Waiters = 1, 70, make([]overview.Who, 50)
	now := time.Unix(0, 0)
	for _, keys := range [][]string{{}, {"end"}, {"/", "x"}, {"down", "enter"}} {
		var m model
		m.apply(update{page: page}, now)
		m.apply(update{err: operator.AllFailed(nil)}, now)
		for _, k := range keys {
			m.press(keyEvent(k), now)
		}
		m.detailed = m.opened
		for _, m.width = range []int{1, 2, 3, 7, 20, 41, 200} {
			for _, m.height = range []int{0, 1, 2, 3, 4, 5, 7, 11, 16, 30} {
				shown(t, m.draw(now), m.width, max(1, m.height))
			}
		}
	}
}

// shown renders a screen as text, and checks that nothing overflows it.
func shown(t *testing.T, lines []line, width, height int) string {
	if len(lines) != height {
		t.Errorf("%d lines, not %d", len(lines), height)
	}
	var all strings.Builder
	for _, l := range lines {
		looks := ""
		for _, s := range l {
			looks += map[style]string{bold: " strong", bad: " bad", selected: " marked"}[s.style]
		}
		text := l.String()
		if elide(text, width) != text {
			t.Errorf("%q is wider than %d", text, width)
		}
		fmt.Fprintf(&all, "%s|%s\n", pad(text, width, false), looks)
	}
	return all.String()
}
