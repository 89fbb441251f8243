package jepsen

import (
	"bytes"
	"context"
	"crypto/rand"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// A promising backend states another order of tokens.
type promising struct {
	backend.Backend
	order capability.TokenOrder
}

func (p promising) Capabilities() capability.Set {
	has := p.Backend.Capabilities()
	has.Tokens = p.order
	return has
}

func (p promising) Do(ctx context.Context, c api.Command) (api.Result, error) {
	time.Sleep(time.Millisecond) // otherwise all calls are simultaneous
	return p.Backend.Do(ctx, c)
}

// The backend's capabilities select the checks, and the saved history remembers them.
func TestSavedHistoryKeepsThePromise(t *testing.T) {
	for order, want := range map[capability.TokenOrder]Verdict{
		capability.TokensPerName: Pass, capability.TokensAcrossNames: Violated, capability.TokensInSequence: Violated,
	} {
		synctest.Test(t, func(t *testing.T) {
			r := RunLoad(t.Context(), &workload.Load{
				Clients: 2, Time: 2 * time.Second, TTL: time.Second, Wait: time.Second / 5, Timeout: time.Minute,
				Names:    workload.Names("mutex", ""),
				Backends: []backend.Backend{promising{storetest.Open(t, "mem://"+rand.Text()), order}},
			}, LoadOptions{})
			require.Equal(t, Pass, r.Verdict, r.Findings)
			assert.Equal(t, order == capability.TokensPerName, strings.Contains(r.String(), "not checked: tokens across"))

			var file bytes.Buffer
			require.NoError(t, history.Save(&file, r.history))
			saved, err := history.Load(&file)
			require.NoError(t, err)
			again := Check(saved, time.Minute)
			assert.Equal(t, r.NotChecked, again.NotChecked)
			assert.Subset(t, r.Checked, again.Checked)

			raiseTokens(saved, "a")
			assert.Equal(t, want, Check(saved, time.Minute).Verdict, order)
		})
	}
}

// raiseTokens makes the tokens of one lock exceed all others.
func raiseTokens(h history.History, name string) {
	const raise = 1 << 60
	for _, o := range h {
		if len(o.Tokens) > 0 && o.Wants[0].Name == name {
			o.Tokens[0] += raise
		}
		for i := 0; o.Name == name && i < len(o.Holders); i++ {
			o.Holders[i].Token += raise
		}
	}
}
