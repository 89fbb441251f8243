package history

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// One line must not weaken the promise for all others.
func TestOneTokenOrder(t *testing.T) {
	const line = `{"client":%[1]d,"session":%[1]d,"kind":"acquire","wants":[{"name":"x","mode":"shared"}],` +
		`"call":1,"return":2,"status":"ok","tokens":[%[1]d],"token_order":%q}` + "\n"
	for order, want := range map[string]string{"": `another "token_order"`, "per-name": `unknown "token_order"`} {
		_, err := Load(strings.NewReader(fmt.Sprintf(line, 1, PerName) + fmt.Sprintf(line, 2, order)))
		assert.ErrorContains(t, err, want)
	}
}

// Load does not guess, and names the line. Each history consists of one session's calls.
func TestLoadRefusesAmbiguity(t *testing.T) {
	const (
		x       = `"wants":[{"name":"x","mode":"exclusive"}]`
		y       = `"wants":[{"name":"y","mode":"exclusive"}]`
		acquire = `"status":"ok","kind":"acquire",`
		release = `"status":"ok","kind":"release"`
		detach  = `"status":"ok","kind":"detach","stage":1,"max_hold":1`
		open    = `"status":"ok","kind":"open"`
	)
	for want, ops := range map[string][]string{
		`line 3: release could apply to two acquires (line 1 and line 2)`: {acquire + x, acquire + y, release},

		`line 2: no check reads "name"`:          {acquire + x, release + `,"name":"x"`},
		`line 2: no check reads "tokens"`:        {acquire + x, release + `,"tokens":[1]`},
		`line 1: no check reads "ttl"`:           {`"status":"ok","kind":"renew","ttl":5`},
		`line 1: no check reads "code"`:          {acquire + x + `,"code":"busy"`},
		`line 1: no check reads "value"`:         {`"status":"ok","kind":"inspect","name":"x","value":"v"`},
		`line 2: release has no "grant"`:         {acquire + x + `,"grant":1`, release},
		`line 2: release has a "grant"`:          {acquire + x, release + `,"grant":1`},
		`line 2: release applies to a whole`:     {acquire + x, release + "," + y},
		`line 2: release could apply to another`: {acquire + x, release + `,"owner":"b"`},
		`line 2: session 1 already has`:          {open, open},
		`line 2: nothing says when session 1`:    {open, `"status":"fail","kind":"renew","code":"no_session"`},
		`line 1: "wants" appears twice`:          {acquire + x + "," + y},
		`line 1: only an acquire`:                {`"status":"fail","kind":"release","code":"abandoned"`},
		`line 1: "ended" cannot fail`:            {`"status":"fail","kind":"ended"`},
		`line 2: no "stage"`:                     {acquire + x, `"status":"ok","kind":"detach","max_hold":1`},
		`line 2: detach needs a positive`:        {acquire + x, `"status":"ok","kind":"detach","stage":1`},
		`line 3: another detach (line 2)`:        {acquire + x, detach, detach},
		`line 1: an acquire with a "stage"`:      {acquire + x + `,"stage":1,"wait":5`},
		`line 1: no check reads "frees"`:         {acquire + x + `,"frees":true`},
		`line 1: holder: unknown mode`:           {`"status":"ok","kind":"inspect","name":"x","holders":[{"session":1}]`},
	} {
		var text strings.Builder
		for i, op := range ops {
			fmt.Fprintf(&text, `{"id":%d,"session":1,"call":%d,"return":%d,%s}`+"\n", 100+i, 2*i, 2*i+1, op)
		}
		_, err := Load(strings.NewReader(text.String()))
		assert.ErrorContains(t, err, want)
	}
	_, err := Load(strings.NewReader(`{"kind":"open","status":"ok","return":1}`))
	assert.ErrorContains(t, err, `line 1: no time of the call`)
}

// A service may have no tokens, but must not fall back to 0.
func TestZeroTokenAfterRealOne(t *testing.T) {
	const (
		asJSON = `{"client":%[1]d,"session":%[1]d,"call":%[1]d,"return":9,"kind":"acquire","status":"ok",` +
			`"wants":[{"name":"x","mode":"exclusive"}],"tokens":[%[2]d]}` + "\n"
		asEDN = "{:process %[1]d :type :invoke :f :acquire} {:process %[1]d :type :ok :f :acquire :fence %[2]d}\n"
	)
	for _, first := range []int{0, 5} {
		_, jsonErr := Load(strings.NewReader(fmt.Sprintf(asJSON, 1, first) + fmt.Sprintf(asJSON, 2, 0)))
		_, ednErr := FromJepsen(strings.NewReader(fmt.Sprintf(asEDN, 1, first)+fmt.Sprintf(asEDN, 2, 0)), Lock{})
		for _, err := range []error{jsonErr, ednErr} {
			if first == 0 {
				assert.NoError(t, err)
			} else {
				assert.ErrorContains(t, err, "line 2: token 0")
			}
		}
	}
}
