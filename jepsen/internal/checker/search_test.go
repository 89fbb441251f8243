package checker

import (
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/history"
)

// Sixty concurrent operations without an effect precede a second holder. A search of their subsets
// would never end.
func TestNoEffectNoExplosion(t *testing.T) {
	x := []history.LockSpec{{Name: "x", Mode: history.Exclusive}}
	holder := []history.Holder{{Session: 1, Mode: history.Exclusive}}
	for name, o := range map[string]history.Op{
		"timeouts":            {Kind: history.Acquire, Wants: x, Wait: -1, Status: history.Fail, Code: history.Timeout},
		"refused tries":       {Kind: history.Acquire, Wants: x, Status: history.Fail, Code: history.Busy},
		"abandoned":           {Kind: history.Acquire, Wants: x, Status: history.Fail, Code: history.Abandoned},
		"unanswered acquires": {Kind: history.Acquire, Wants: x, Status: history.Unknown},
		"unanswered releases": {Kind: history.Release, Status: history.Unknown},
		"refused releases":    {Kind: history.Release, Status: history.Fail, Code: history.NotHeld},
		"inspections":         {Kind: history.Inspect, Name: "x", Holders: holder, Status: history.OK},
		"closes":              {Kind: history.Close, Status: history.OK},
		"expiries":            {Kind: history.Ended, Status: history.Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			h := appendCall(nil, history.Acquire, 1, "x")
			o.Call, o.Return = 20, 30
			for i := range 60 {
				o.ID = len(h) + 1
				o.Session = uint64(10 + i)
				h = append(h, o)
			}
			require.Equal(t, porcupine.Ok, search(rulesOf(h), splitAbandoned(h), boundsOf(time.Minute)))
			h = appendCall(h, history.Acquire, 2, "x")
			require.Equal(t, porcupine.Illegal, search(rulesOf(h), splitAbandoned(h), boundsOf(time.Minute)))
		})
	}
}
