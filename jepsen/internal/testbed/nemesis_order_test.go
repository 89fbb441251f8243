//go:build linux

package testbed

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// Even if too few faults are compatible, a disk's must end first: a node on a frozen disk cannot be
// killed.
func TestDiskFaultBeginsLast(t *testing.T) {
	n := Nemesis{
		Faults: []Fault{{Name: "disk", target: targetDisk}, {Name: "network", target: targetNetwork}},
		rng:    rand.New(rand.NewPCG(1, 2)),
	}
	for range 20 {
		require.Equal(t, "disk", n.next(3)[1].Name)
	}
}
