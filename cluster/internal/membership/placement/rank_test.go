package placement

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	ms   = time.Millisecond
	beat = 250 * ms
)

// equals returns healthy voters in one place, one per letter, of which a leads.
func equals(ids string) *View {
	v := &View{Leader: "a", Reports: make(Reports)}
	for id := range strings.SplitSeq(ids, "") {
		v.Voters = append(v.Voters, Voter{ID: id, Alive: true, CaughtUp: true})
		v.Reports[id] = LatencyReport{Uptime: Memory, Write: ms, Links: make(map[string]Link)}
	}
	links(ids, ids, Link{RoundTrip: ms})(v)
	return v
}

type change func(*View)

func links(from, to string, l Link) change {
	return func(v *View) {
		for a := range strings.SplitSeq(from, "") {
			for b := range strings.SplitSeq(to, "") {
				v.Reports[a].Links[b] = l
			}
		}
	}
}

func reports(ids string, edit func(*LatencyReport)) change {
	return func(v *View) {
		for id := range strings.SplitSeq(ids, "") {
			r := v.Reports[id]
			edit(&r)
			v.Reports[id] = r
		}
	}
}

func far(id string) change { return links(id, "abc", Link{RoundTrip: 70 * ms}) }

func disk(ids string, d time.Duration) change {
	return reports(ids, func(r *LatencyReport) { r.Write = d })
}

func starved(ids string, d time.Duration) change {
	return reports(ids, func(r *LatencyReport) { r.Delay, r.PeakDelay = d, d })
}

func prefer(id string) change { return reports(id, func(r *LatencyReport) { r.Priority = 1 }) }

func resting(id string) change { return reports(id, func(r *LatencyReport) { r.Resting = true }) }

func unfit(id string) change { return reports(id, func(r *LatencyReport) { r.Unfit = true }) }

func uptime(id string, d time.Duration) change {
	return reports(id, func(r *LatencyReport) { r.Uptime = d })
}

func silent(id string) change {
	return func(v *View) {
		delete(v.Reports, id)
		for _, r := range v.Reports {
			delete(r.Links, id)
		}
	}
}

func cut(a, b string) change {
	return func(v *View) {
		delete(v.Reports[a].Links, b)
		delete(v.Reports[b].Links, a)
	}
}

func three(changes ...change) *View {
	v := equals("abc")
	for _, c := range changes {
		c(v)
	}
	return v
}

func TestRanks(t *testing.T) {
	sites := equals("abcde")
	links("a", "bcde", Link{RoundTrip: 90 * ms})(sites)
	links("bc", "de", Link{RoundTrip: 20 * ms})(sites)
	for what, c := range map[string]struct {
		view *View
		want string
	}{
		"a difference within the noise": {three(disk("a", 3*ms)), "abc"},
		"a distant follower":            {three(far("b")), "acb"},
		"a preferred distant follower":  {three(far("b"), prefer("b")), "bac"},
		"a silent voter":                {three(silent("b"), far("c")), "acb"},
		"an unfit voter":                {three(unfit("a"), silent("b")), "cba"},
		"a resting voter":               {three(prefer("b"), resting("b")), "acb"},
		"three sites":                   {sites, "bcdea"},
	} {
		ranks, ids := c.view.Ranks(), strings.Split(c.want, "")
		slices.SortFunc(ids, func(a, b string) int { return cmp.Or(ranks[a]-ranks[b], cmp.Compare(a, b)) })
		if got := strings.Join(ids, ""); got != c.want {
			t.Errorf("%s: %s, want %s", what, got, c.want)
		}
	}
}

func TestTiersIgnoreSmallDifferences(t *testing.T) {
	v := equals("abcde")
	reports("b", func(r *LatencyReport) { r.Write = gainMin })(v)
	reports("c", func(r *LatencyReport) { r.Write = 5 * gainMin })(v)
	if ranks, tiers := v.Ranks(), v.Tiers(); ranks["b"] == 0 || tiers["b"] != 0 || tiers["c"] == 0 {
		t.Errorf("got the ranks %v and the tiers %v; want only c in a lower tier", ranks, tiers)
	}
}
