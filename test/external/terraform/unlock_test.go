//go:build linux && external

package terraform

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestForceUnlock(t *testing.T) {
	t.Parallel()
	withBoth(t, func(t *testing.T, p *project) {
		p.start(t, p.program+" apply -auto-approve")
		unlock := p.program + " force-unlock -force "
		p.run(t, 1, unlock+"an-old-id")
		id := regexp.MustCompile(`ID=(\S+)`).FindStringSubmatch(p.run(t, 1, p.program+" plan"))
		require.NotNil(t, id)

		if p.program == "terraform" { // it does not send the ID
			require.Contains(t, p.run(t, 1, unlock+id[1]), "409")
			p.environment = append(p.environment, "TF_HTTP_UNLOCK_ADDRESS="+p.lockAddress+"?force=true")
		}
		p.run(t, 0, unlock+id[1])
		p.run(t, 0, p.program+" plan")
		require.Empty(t, p.cluster.Held(t))

		p.run(t, 0, "lockd hold state --for 1h --why freeze")
		p.run(t, 1, unlock+id[1])
		require.Equal(t, []string{"state"}, p.cluster.Held(t))
	})
}
