package jobs

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/job"
)

func TestJobOutput(t *testing.T) {
	zone := time.FixedZone("Z", 3600)
	r := job.Run{
		Token: 7, End: job.End{Result: job.OK, Output: "a\r\nb"}, Started: time.Unix(0, 0), Took: time.Minute,
		Host: "h\x1b", Who: "u\x1b", Why: "fix", Manual: true, Slot: time.Unix(5, 0),
	}
	j := job.Info{
		Name: "j\x1b", Lock: "-it's", State: job.StateHung, NeedsAttention: true, Now: r.Started, Usually: time.Hour,
		Runs:        []job.Run{{End: job.End{Result: job.Running}, Took: time.Hour, Hung: true}, r},
		LastSuccess: &r, Judged: true,
	}
	const hint = `revoke --force -- '-it'\''s'`
	var one, list strings.Builder
	require.NoError(t, printJob(&one, &j, false, zone))
	require.NoError(t, printJobs(&list, []job.Info{j, j, {Name: "deploy"}}, false, zone))
	for out, parts := range map[string][]string{
		one.String():  {hint, "01:00:00 today 01:00:05 ok 1m h? 7 u? (at a terminal): fix", "01:00:00 on h? (ok): a b"},
		list.String(): {hint, "All 2 jobs", "01:00 Z", "1m 1h h?"},
	} {
		require.NotContains(t, out, "\x1b")
		words := strings.ReplaceAll(strings.Join(strings.Fields(out), " "), "\ufffd", "?")
		for _, part := range parts {
			require.Contains(t, words, part)
		}
	}
}
