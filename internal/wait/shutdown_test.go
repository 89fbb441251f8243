package wait

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestForShutdown(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	begun := ForShutdown(ctx)
	cancel()
	assert.NoError(t, ForShutdown(ctx).Err(), "ended before the shutdown")
	assert.Error(t, begun.Err(), "ended during the shutdown")
	assert.Error(t, ForShutdown(begun).Err(), "ended before a later step of the shutdown")
}
