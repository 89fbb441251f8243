package fleet

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/bubble"
)

// Pods with persistent volumes all get new addresses when they restart together.
func TestEveryReplicaMoves(t *testing.T) { bubble.Test(t, testEveryReplicaMoves) }

func testEveryReplicaMoves(t *testing.T) {
	f := newTestFleet(t, nil)
	all := f.start(3)
	f.awaitShape(all, 3, 0)
	require.NoError(t, f.hold(all[0], "x").Store(t.Context(), "kept"))
	f.crash(all...)
	var configs []Config
	for _, r := range all {
		moved := f.list()
		moved.ID, moved.DataDir = r.config.ID, r.config.DataDir
		configs = append(configs, moved)
	}
	all = f.open(configs...)
	f.awaitShape(all, 3, 0)
	stored, err := all[0].Client().Load(f.context(), "x")
	require.NoError(t, err)
	require.Equal(t, "kept", stored.Value, "the value was lost")
}
