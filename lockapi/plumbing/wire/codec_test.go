package wire

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

func TestCountedMessageHoldsQuotaUntilFreed(t *testing.T) {
	used := 0
	m := &Counted{Message: &lockdv1.Hello{Node: "n1"}, Free: func(n int) { used -= n }}
	m.Take = func(n int) error {
		used += n
		return nil
	}
	data, err := Codec().Marshal(m)
	require.NoError(t, err)
	require.Equal(t, data.Len()+countedOverhead, used, "the wrong size was taken")
	data.Free()
	require.Zero(t, used, "the wrong size was freed")
	m.Take = func(int) error { return backend.ErrOverloaded }
	_, err = Codec().Marshal(m)
	require.ErrorIs(t, err, backend.ErrOverloaded)
}
