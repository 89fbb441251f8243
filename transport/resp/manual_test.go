package resp

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// No write ends or changes a manual hold or a Terraform lock, even with its value and all rights.
//
//fault:redis-ends-manual-hold
func TestManualHoldsAreReadOnly(t *testing.T) {
	s, address := serveWith(t, newBackend(t), service.Options{}, options{})
	anna := s.service.Authorizer.Caller("gRPC", nil, nil)
	hold := admin.HoldRequest{Name: "hold", By: admin.Person{Who: "anna", Key: "k"}, Life: api.Hour}
	held, _, err := s.service.Hold(t.Context(), anna, hold)
	require.NoError(t, err)
	require.True(t, held)
	locked, err := s.service.LockState(t.Context(), anna, "state", "1", `{"ID":"1"}`, 0)
	require.NoError(t, err)
	require.Equal(t, api.StatusOK, locked.Status)

	c := dial(t, address)
	for _, k := range []string{"hold", "state"} {
		holder := func() api.HolderView {
			view, err := s.service.Inspect(t.Context(), backend.Query{Name: k})
			require.NoError(t, err)
			require.Len(t, view.Locks[0].Holders, 1)
			return view.Locks[0].Holders[0]
		}
		before := holder()
		value := strconv.Quote(before.Value)
		require.Equal(t, value, c.ask("GET "+k))
		for _, line := range []string{
			"DEL " + k, "UNLINK " + k, "GETDEL " + k, "DELIFEQ " + k + " " + value, "DEL other " + k,
			"SET " + k + " v", "SET " + k + " " + value + " PX 1", "GETSET " + k + " v", "MSET other v " + k + " v",
			"PEXPIRE " + k + " 1", "EXPIRE " + k + " -1", "EXPIREAT " + k + " 1", "GETEX " + k + " PX 1",
			"HSET " + k + " me 1", "RPUSH " + k + " me", "SADD " + k + " me", "ZADD " + k + " 1 me",
			"ZINTERSTORE " + k + " 1 other", `EVAL "return redis.pcall('del', KEYS[1])" 1 ` + k,
		} {
			assert.Contains(t, c.ask(line), "a native lockd client", line)
		}
		c.ask("MULTI")
		c.ask("DEL " + k)
		assert.Contains(t, c.ask("EXEC"), "a native lockd client")
		for _, line := range []string{"PERSIST " + k, "RENAME " + k + " other", "FLUSHDB", "FLUSHALL"} {
			c.ask(line)
		}
		after := holder()
		assert.Equal(t, []any{before.Token, before.Value, before.Ends()}, []any{after.Token, after.Value, after.Ends()})
	}
}

// A Redis client's key stays its own, whatever its value.
func TestKeyThatLooksLikeAManualHold(t *testing.T) {
	s, address := serveWith(t, newBackend(t), service.Options{}, options{})
	note := admin.Note{KeyHash: api.HashHoldKey("k"), Operation: admin.NoteByHand, Who: "anna"}
	c, value := dial(t, address), strconv.Quote(note.String())
	require.Equal(t, "+OK", c.ask("SET x "+value+" NX"))

	anna, by := s.service.Authorizer.Caller("gRPC", nil, nil), admin.Person{Who: "anna", Key: "k"}
	freed, _, err := s.service.Free(t.Context(), anna, admin.Free{Name: "x", By: by, Force: true})
	require.NoError(t, err)
	assert.False(t, freed)
	held, _, err := s.service.Hold(t.Context(), anna, admin.HoldRequest{Name: "x", By: by})
	require.NoError(t, err)
	assert.False(t, held)

	assert.Equal(t, ":1", c.ask("DELIFEQ x "+value))
}
