package wire

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// An attach's key is a nonce that follows its set of optional fields.
func TestAttachWithAnUnknownFieldKeepsItsKey(t *testing.T) {
	attach := api.Command{Op: api.OpAttach, Session: 7, Seq: 1, Nonce: api.Nonce{Hi: 5, Lo: 6}}
	const fieldsAt = 6 // after the op, the identity and four small numbers
	known := api.AppendCommand(nil, &attach)
	for _, bit := range []int{20, 63} {
		raw := slices.Concat(known[:fieldsAt], binary.AppendUvarint(nil, 1<<bit), known[fieldsAt+1:], []byte("new"))
		c, err := newReader(pack(raw)).Next()
		assert.ErrorIs(t, err, api.ErrLevel, "bit %d", bit)
		assert.Equal(t, attach.Key(), c.Key(), "bit %d", bit)
	}
}

// A node gives an unknown op the key of a numbered command. With any other key, the client of a new
// op would never get its response from an older node.
func TestNewClientOpsAreNumbered(t *testing.T) {
	for op := range api.Op(255) {
		if !op.ClientMaySend() || op == api.OpOpen || op == api.OpAttach || op == api.OpRenew {
			continue
		}
		sent := api.Command{Op: op, Session: 7, Seq: 3}
		raw := api.AppendCommand(nil, &sent)
		raw[0] = 127
		c, err := newReader(pack(raw)).Next()
		require.ErrorIs(t, err, api.ErrLevel, op)
		assert.Equal(t, sent.Key(), c.Key(), op)
	}
}

func TestOutcomesFromLaterBuilds(t *testing.T) {
	key := api.Key{Class: api.ClassSeq, Session: 3, Seq: 4}
	known := api.Outcome{Kind: api.OutcomeResponse, Key: key, Result: api.Result{Status: api.StatusOK, Grant: 5}}
	want := []Outcome{
		{Outcome: known},
		{Outcome: api.Outcome{Kind: 200, Key: key, Event: 1, Result: known.Result}},
		{Outcome: api.Outcome{Kind: api.OutcomeLoss, Key: key, Event: 2, Result: api.Result{Status: 200, Limit: 200}}},
	}
	const groupsAt = 7 // after the head and the status
	data := api.AppendOutcome(nil, &known)
	data[groupsAt] |= 32 | 64
	data = append(data, "\x03new\x00"...)
	for i := range want[1:] {
		data = api.AppendOutcome(data, &want[1+i].Outcome)
	}
	frame := &lockdv1.ServerFrame{Outcomes: data}
	got, err := AppendOutcomes(nil, frame)
	require.NoError(t, err)
	assert.Equal(t, want, got)

	_, err = api.DecodeOutcome(data, new(api.Outcome))
	assert.ErrorIs(t, err, api.ErrCorrupt, "a node accepts an unknown group")
	_, err = AppendOutcomes(nil, &lockdv1.ServerFrame{Outcomes: data[:groupsAt+10]})
	assert.ErrorIs(t, err, api.ErrCorrupt, "a truncated group")
}
