package report

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/history"
)

// twoHolders has three grants, of which the finding names the two of x.
func twoHolders() Page {
	acquire := func(id int, name string, at int64) history.Op {
		return history.Op{
			ID: id, Client: id, Session: uint64(id), Grant: uint64(id), Kind: history.Acquire, Status: history.OK,
			Wants: []history.LockSpec{{Name: name, Mode: history.Exclusive}}, Call: at, Return: at + ms,
		}
	}
	return Page{
		Verdict: "violated", Linearizability: "violated",
		Findings: []string{"two holders"}, Evidence: map[string][]int{"two holders": {3, 1}},
		History: history.History{acquire(1, "<x>", 0), acquire(2, "y", 10*ms), acquire(3, "<x>", 3000*ms)},
	}
}

func TestTimeline(t *testing.T) {
	p := twoHolders()
	p.Faults = []Fault{{"flush", "", 1000 * ms, 2000 * ms, ""}, {"too late", "", 4000 * ms, 5000 * ms, ""}}
	p.Findings = append(p.Findings, "no operations")
	all := p.violations()
	var bars []string
	for _, l := range all[0].Lanes {
		for _, b := range l.Bars {
			bars = append(bars, fmt.Sprintf("%s %.0f-%.0f", b.Class, b.X, b.X+b.W))
		}
	}
	require.Equal(t, []string{"call 0-17", "held 17-100", "fault 33-50", "call 67-83", "held 83-100"}, bars)
	require.Equal(t, `Client 1 asks for "<x>" exclusively, and gets it.`, all[0].Lanes[0].Text)
	require.Empty(t, all[1].Lanes)
}

// A bar ends as soon as its grant might have.
func TestHeldUntil(t *testing.T) {
	const never = math.MaxInt64
	acquire := history.Op{Kind: history.Acquire, Grant: 7, Call: 10, Return: 11, Status: history.OK}
	for name, c := range map[string]struct {
		other history.Op
		want  int64
	}{
		"release":               {history.Op{Kind: history.Release, Grant: 7, Call: 20, Return: 30}, 20},
		"release without an ID": {history.Op{Kind: history.Release, Call: 20}, 20},
		"earlier release":       {history.Op{Kind: history.Release, Call: 1, Return: 2}, never},
		"another grant":         {history.Op{Kind: history.Release, Grant: 8, Call: 20}, never},
		"refused release":       {history.Op{Kind: history.Release, Grant: 7, Status: history.Fail, Call: 20}, never},
		"close":                 {history.Op{Kind: history.Close, Call: 20}, 20},
		"another session":       {history.Op{Kind: history.Close, Session: 2, Call: 20}, never},
		"expiry":                {history.Op{Kind: history.Open, TTL: 100, Status: history.OK}, 110},
	} {
		p := Page{History: history.History{acquire, c.other}}
		require.Equal(t, c.want, p.heldUntil(&acquire), name)
	}
}
