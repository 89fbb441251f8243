//go:build external

package redis_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// An acquire that retried would end with its context, as ErrUnavailable.
func TestMistakesFailAtOnce(t *testing.T) {
	t.Parallel()
	s, shard, ctx := startServer(t), startMasters(t)[0], storetest.Context(t)
	sentinel := startSentinel(t, s)
	require.NoError(t, s.client.Set(ctx, "app:lockd:token", "theirs", 0).Err())
	require.NoError(t, s.client.Do(ctx, "ACL", "SETUSER", "app", "on", ">p", "~*", "&*", "+@all", "-time").Err())
	for url, remedy := range map[string]string{
		shard.url():                                     "add mode=cluster",
		shard.url() + "?prefix={a}":                     "add mode=cluster",
		shard.url() + "/1":                              "remove the database",
		s.url() + "/99":                                 "choose a lower database",
		s.url() + "?mode=cluster":                       "remove mode=cluster",
		s.url() + "?mode=sentinel&master_name=m":        "remove mode=sentinel",
		s.url() + "?prefix=app:":                        "?prefix=",
		"redis://app:p@" + s.address + "/2":             "the user's permissions",
		sentinel.url():                                  "add mode=sentinel",
		sentinel.url() + "?mode=sentinel&master_name=m": "check master_name",
		startServer(t, "--rename-command", "EVALSHA", "OTHER").url(): "rename-command",
	} {
		_, err := storetest.User(t, url, lockapi.Options{}).Mutex("x").Acquire(ctx)
		assert.ErrorContains(t, err, remedy, url)
		require.NotErrorIs(t, err, lockapi.ErrUnavailable, url)
	}
}
