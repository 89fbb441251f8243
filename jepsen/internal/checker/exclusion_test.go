package checker

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/jepsen/history"
)

func TestMutualExclusion(t *testing.T) {
	b := func(client int, token uint64, from, to int64) history.Hold {
		return history.Hold{Client: client, Token: token, From: from, To: to}
	}
	for name, c := range map[string]struct {
		leases []history.Hold
		want   string
	}{
		"sequential":                     {[]history.Hold{b(2, 2, 20, 30), b(1, 1, 1, 10)}, ""},
		"overlapping":                    {[]history.Hold{b(1, 1, 1, 10), b(2, 2, 9, 30)}, "was sure"},
		"within another":                 {[]history.Hold{b(1, 1, 1, 40), b(2, 2, 9, 30)}, "was sure"},
		"within an endless one":          {[]history.Hold{b(1, 1, 1, math.MaxInt64), b(2, 2, 9, 30)}, "was sure"},
		"one that outlives two":          {[]history.Hold{b(1, 1, 1, 40), b(1, 1, 2, 3), b(2, 2, 9, 30)}, "was sure"},
		"the later with a lesser token":  {[]history.Hold{b(1, 5, 1, 10), b(2, 4, 20, 30)}, "client 2 later"},
		"no tokens":                      {[]history.Hold{b(1, 0, 1, 10), b(2, 0, 20, 30)}, ""},
		"the later without a token":      {[]history.Hold{b(1, 5, 1, 10), b(2, 0, 20, 30)}, "client 2 later"},
		"two with one token":             {[]history.Hold{b(1, 5, 1, 10), b(2, 5, 20, 30)}, "client 2 later"},
		"one with a lesser token":        {[]history.Hold{b(1, 5, 1, 10), b(1, 4, 20, 30)}, "client 1 later"},
		"one that looks at a hold again": {[]history.Hold{b(1, 5, 1, 10), b(1, 5, 20, 30), b(2, 6, 40, 50)}, ""},
		"a lesser token behind a long lease": {
			[]history.Hold{b(1, 1, 1, 40), b(1, 5, 2, 3), b(2, 4, 50, 60)}, "client 2 later"},
		"a lesser token than the last but one": {
			[]history.Hold{b(1, 5, 1, 10), b(2, 4, 20, 30), b(3, 5, 40, 50)}, "client 2 later"},
	} {
		found := MutualExclusion(c.leases)
		if c.want == "" && len(found) > 0 || c.want != "" && (len(found) == 0 || !strings.Contains(found[0].What, c.want)) {
			t.Errorf("%s: got %v; want the finding %q", name, found, c.want)
		}
	}
}

func TestMutualExclusionNamesBothHolds(t *testing.T) {
	found := MutualExclusion([]history.Hold{
		{Client: 3, Token: 3, From: 25, To: 40},
		{Client: 1, Token: 1, From: 1, To: 10},
		{Client: 2, Token: 2, From: 20, To: 30},
	})
	if len(found) != 1 || !slices.Equal(found[0].Ops, []int{1, 3}) {
		t.Errorf("got %v; want one finding that names the first hold and the third", found)
	}
}
