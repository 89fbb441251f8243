package gate

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBatchesGrowInASaturatedProcess(t *testing.T) {
	turnstile := NewTurnstile(2)
	for range 10 {
		turnstile.adapt(timeSlice)
	}
	require.Equal(t, 2*batchMax, turnstile.batch)
	for range 10 {
		turnstile.adapt(0)
	}
	require.Equal(t, 2*batchMin, turnstile.batch)
}
