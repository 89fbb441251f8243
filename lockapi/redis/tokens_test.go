//go:build external

package redis

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// FloorAt is fsm.FloorAt for a time.Time.
func FloorAt(at time.Time) api.Token { return fsm.FloorAt(api.WallTime(at.UnixNano())) }

// Whatever the clock says, Lua computes the cluster's floor exactly, and a token above the last.
func TestTokenScale(t *testing.T) {
	s := newSharedStore(t)
	first := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	last := first.Add(time.Duration(api.TokenExact-1<<48-FloorAt(first)) * time.Duration(fsm.FloorInterval))
	require.NotZero(t, FloorAt(last))
	const script = scale + `return string.format('%.0f', tokenAfter(ARGV[1], {ARGV[2], ARGV[3]}))`
	for _, around := range []time.Time{time.Unix(1, 0), first, time.Now(), last, first.AddDate(200, 0, 0)} {
		for _, offset := range []time.Duration{-time.Microsecond, 0, time.Microsecond} {
			at := around.Add(offset).Truncate(time.Microsecond)
			for _, counter := range []api.Token{0, FloorAt(at), FloorAt(last) + 1} {
				got := s.do("eval", script, 0, uint64(counter), at.Unix(), at.Nanosecond()/1000)
				assert.Equal(t, fmt.Sprint(uint64(max(counter+1, FloorAt(at)))), got, "at %v, after %d", at, counter)
			}
		}
	}
}

// Wherever a script draws a token, a counter that is behind gives way to the clock.
func TestTokensFollowTheClock(t *testing.T) {
	s := newSharedStore(t)
	for name, draw := range map[string]func(){
		"the short path": func() { s.ask(ownID, backend.Exclusive("x"), "") },
		"the long path":  func() { s.ask(ownID, backend.Shared("x"), "") },
		"a release": func() {
			s.do("set", "x", ownID+"5")
			s.end(time.Hour)
		},
	} {
		s.reset([]any{"set", counterKey, 5})
		before := FloorAt(s.client.Time(t.Context()).Val())
		draw()
		token := s.holders()[0].token
		assert.GreaterOrEqual(t, token, before, name)
		assert.LessOrEqual(t, token, FloorAt(s.client.Time(t.Context()).Val()), name)
		assert.Equal(t, fmt.Sprint(uint64(token)), s.do("get", counterKey), name)
	}
}
