package remote

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
)

func TestCommandAboveTheFrameSizeIsNotSent(t *testing.T) {
	b, _ := idleBackend()
	c := openCommand(1)
	c.Label = strings.Repeat("l", wire.FrameSizeMax)
	_, err := b.submit(&c, nil, func(api.Key, api.Result, error) {})
	require.ErrorIs(t, err, backend.ErrInvalid)
	assert.Empty(t, b.takeSent(t))
}

func TestRefusalOfALaterBuildFailsOnlyItsCall(t *testing.T) {
	b, l := idleBackend()
	c := openCommand(1)
	p, err := b.start(&c)
	require.NoError(t, err)
	response := api.Outcome{Kind: api.OutcomeResponse, Key: c.Key()}
	b.deliver(l, wire.Outcome{Refusal: 99, Reason: "why", Outcome: response})
	assert.ErrorIs(t, p.err, backend.ErrUnknown)
	assert.ErrorContains(t, p.err, "why")
	assert.False(t, l.isFaulty(), "the link is replaced")
}
