//go:build external

package resp

import (
	"slices"
	"testing"

	"github.com/lockd-io/lockd/test/kit/redistest"
)

func TestScanAgainstRedis(t *testing.T) {
	ours, theirs := dial(t, startServer(t, options{})), dial(t, redistest.Start(t, false).Address)
	for _, line := range []string{
		"SCAN 0", "SCAN", "SCAN x", "SCAN 1.5", "SCAN 18446744073709551616", "SCAN 0 COUNT", "SCAN 0 COUNT 0",
		"SCAN 0 COUNT -1", "SCAN 0 COUNT x", "SCAN 0 MATCH", "SCAN 0 TYPE", "SCAN 0 LIMIT 1",
		"SET job:1 v", "MULTI", "SCAN x", "SCAN 0", "SET job:2 v", "EXEC",
		"MSET job:10 v job v j*b v jab v é v", "HSET job:h f v", "RPUSH job:l v", "SADD s v", "ZADD z 1 v",
		"SELECT 1", "MSET job:1 v other v", "SELECT 10", "SET job:3 v",
	} {
		ours.want(line, theirs.ask(line))
	}
	keysOf := func(c *testClient, options string) []string {
		keys := iterate(t, options, func(int) *testClient { return c })
		slices.Sort(keys)
		return slices.Compact(keys)
	}
	for _, database := range []string{"SELECT 0", "SELECT 1", "SELECT 2"} {
		ours.want(database, theirs.ask(database))
		for _, pattern := range []string{
			"*", `""`, "job", "job*", "job:?", "*:1*", "j[a-n]b", "j[^a]b", `j\*b`, "??", "é*", "r*", "*o*[0-9]",
		} {
			for _, options := range []string{
				"", "count 1", "COUNT 3 TYPE string", "type HASH", "TYPE list", "TYPE set", "TYPE zset", "TYPE stream",
			} {
				options += " MATCH " + pattern
				if got, want := keysOf(ours, options), keysOf(theirs, options); !slices.Equal(got, want) {
					t.Errorf("%s, %s: got %q, want %q", database, options, got, want)
				}
			}
		}
	}
}
