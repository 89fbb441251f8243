package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

func TestEveryQuotaWarnsBeforeItRefuses(t *testing.T) {
	for r := range quota.Resource(len(quota.Use{})) {
		s := New()
		near := func() (names []string) {
			for after, more := "", true; more; more = after != "" {
				after = s.PeekAt(0).NearQuotas(after, 1, func(name string, _ api.Quota) { names = append(names, name) })
			}
			return names
		}
		greedy := s.quotas.Identify("greedy")
		alone, _ := s.quotas.Check(greedy, r, 1)
		s.quotas.Add(greedy, r, alone.Allowed*3/4)
		require.Empty(t, near(), r.Name())

		s.quotas.Add(s.quotas.Identify("another"), r, alone.Allowed/10) // which shrinks the quota
		_, fits := s.quotas.Check(greedy, r, 1)
		require.True(t, fits, r.Name())
		require.Equal(t, []string{"greedy"}, near(), r.Name())
	}
}
