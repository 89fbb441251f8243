//go:build linux && amd64

package slew

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

func TestRates(t *testing.T) {
	kit.Large(t)
	for clock, want := range map[Clock]string{Slow: "11 11 12 12", Fast: "13 13 12 12", FastOscillator: "13 13 13 12"} {
		flags, err := clock.Flags("../../..", t.TempDir())
		require.NoError(t, err)
		out, err := exec.Command(kit.Build(t, "./testdata/rates", flags...)).Output()
		require.NoError(t, err)
		if got := strings.TrimSpace(string(out)); got != want {
			t.Errorf("%s: the monotonic, boot, raw and wall clocks count %s twelfths; want %s", clock, got, want)
		}
	}
}
