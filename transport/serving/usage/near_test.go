package usage

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/admin"
)

func TestEveryQuotaWarnsBeforeItRefuses(t *testing.T) {
	for r, by := range [resources]Rank{
		Connections: Urgent, Watches: Urgent, Followers: Urgent, PartialBytes: Urgent,
		Requests: Ordinary, Commands: Ordinary, RequestBytes: Ordinary, UnreadBytes: Ordinary,
	} {
		r := Resource(r)
		table := New().WithLimit(r, 1000)
		table.Of("modest").Add(r, 50)
		greedy := table.Of("greedy")
		allowed := takeAll(greedy, r, by)
		greedy.Free(r, allowed/6)
		want := admin.QuotaUse{
			Identity: "greedy", Resource: resourceInfo[r].name, Used: allowed - allowed/6, Allowed: allowed,
		}
		require.Equal(t, []admin.QuotaUse{want}, table.NearQuotas())
		greedy.Free(r, allowed/10)
		require.Empty(t, table.NearQuotas())
	}
}
