package diagnose

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/accesstest"
)

func TestQuotasNameClientsOnlyToReadersOfEverything(t *testing.T) {
	for prefix, want := range map[string]int{"": 1, "app/": 0} {
		policy := fmt.Sprintf("identities: []\nanyone: [{prefix: %q, rights: [read]}]\n", prefix)
		caller := accesstest.Open(t, policy).Anonymous("test")
		require.Len(t, Visible([]Finding{{Check: quotaCheck, Severity: Warning}}, caller), want)
	}
}
