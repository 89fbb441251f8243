//go:build linux && external

package bridge_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/redistest"
)

const refusedDetach = `
import lockd

client = lockd.Client(ttl=3600, timeout=3600)
with client.lock("a") as grant:
    for call in (
        lambda: grant.detach(600),
        lambda: grant.hand_off(print, max_hold=600),
        client.resume(f"lockd1.Yg.{'0' * 32}").acquire,
        lambda: client.discard(f"lockd1.Yg.{'0' * 32}"),
        lambda: client.discard(f"lockd2.1.s.Yg.{'0' * 32}"),
    ):
        try:
            call()
        except lockd.Unsupported as error:
            print(error)
    grant.check()
    assert client.lock("a").is_locked() and not client.lock("b").is_locked()
assert not client.lock("a").is_locked()
`

// All refusals say what to change, and the grant stays valid.
func TestPythonCannotDetachOnRedis(t *testing.T) {
	f := newFamily(t, redistest.Start(t, false).URL())
	out, err := f.command(python(), "-c", refusedDetach).CombinedOutput()
	require.NoError(t, err, "%s", out)
	assert.Regexp(t, `^(.*"redis".*cluster.*\n){5}$`, string(out))
}
