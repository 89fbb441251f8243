//go:build linux

package forgetting

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/fleet"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/backends"
)

var grantField = regexp.MustCompile(`"grant": ?("[^"]+")`)

var (
	goMinHold = goGrant(lockapi.Options{}, func(m *lockapi.Mutex) *lockapi.Mutex { return m.WithMinHold(time.Hour) }, nil)
	goDetach  = goGrant(lockapi.Options{}, nil, func(ctx context.Context, g *lockapi.Grant) error {
		_, err := g.Detach(ctx, time.Hour)
		return err
	})
	goStore = goGrant(lockapi.Options{}, nil, func(ctx context.Context, g *lockapi.Grant) error {
		return g.Store(ctx, "v")
	})

	httpLock   = send("POST", "/v1/locks/NAME/acquire", `{"max_hold_ms":3600000}`)
	manualHold = shell(`lockd hold $NAME`)
	redisKey   = redisCommand("SET", "v", "NX", "EX", 3600)
	etcdKey    = send("POST", "/v3/kv/put", `{"key":"a2V5","value":"dg=="}`)
)

// table has the ways in which each kind can arrive. A backup has no sessions, leases or min holds.
var table = map[lasting.Kind]map[way][]attempt{
	lasting.TTL: {
		inGo:         {goGrant(lockapi.Options{TTL: time.Hour}, nil, nil)},
		inPython:     {python("ttl=3600", "", "pass")},
		inJavaScript: {javascript("ttl: 3600000", "", "{}")},
		byCommand:    {shell(`lockd run --ttl 1h $NAME -- true`)},
		overHTTP:     {send("POST", "/v1/sessions", `{"ttl_ms":3600000}`)},
		embedded:     {openWithLongTTL},
	},
	lasting.MinHold: {
		inGo:         {goMinHold, reenterWithMinHold},
		inPython:     {python("", "min_hold=3600", "pass")},
		inJavaScript: {javascript("", "minHold: 3600000", "{}")},
		byCommand:    {shell(`lockd run --min-hold 1h $NAME -- true`)},
		overHTTP:     {send("POST", "/v1/locks/NAME/acquire", `{"max_hold_ms":3600000,"min_hold_ms":3600000}`)},
		embedded:     {goMinHold},
	},
	lasting.SessionlessHold: {
		overHTTP:        {httpLock, underHTTPLock("extend", `"max_hold_ms":3600000`)},
		byRestore:       {restored(httpLock)},
		embeddedRestore: {restored(httpLock)},
	},
	lasting.ManualHold: {
		byCommand: {manualHold, shell(`lockd hold $NAME --for 1h`)},
		overHTTP: {
			send("POST", "/v1/locks/NAME/hold", `{"hold_key":"k"}`), send("LOCK", "/v1/terraform/NAME", `{"ID":"1"}`),
		},
		byRestore:       {restored(manualHold)},
		embeddedRestore: {restored(manualHold)},
	},
	lasting.DetachedLock: {
		inGo:            {goDetach},
		inPython:        {python("", "", "grant.detach(max_hold=3600)")},
		inJavaScript:    {javascript("", "", "grant.detach({maxHold: 3600000})")},
		embedded:        {goDetach},
		byRestore:       {restored(goDetach), restored(detachBriefly)},
		embeddedRestore: {restored(goDetach)},
	},
	lasting.RedisKey: {
		overRedis:       {redisKey, redisCommand("SET", "v")},
		byRestore:       {restored(redisKey)},
		embeddedRestore: {restored(redisKey)},
	},
	lasting.EtcdLease: {
		overEtcd: {send("POST", "/v3/lease/grant", `{"TTL":3600}`)},
	},
	lasting.EtcdKey: {
		overEtcd:        {etcdKey},
		byRestore:       {restored(etcdKey)},
		embeddedRestore: {restored(etcdKey)},
	},
	lasting.Value: {
		inGo:            {goStore},
		inPython:        {python("", "", "grant.store('v')")},
		inJavaScript:    {javascript("", "", "grant.store('v')")},
		byCommand:       {shell(`lockd run $NAME -- lockd value $NAME --set v`)},
		overHTTP:        {underHTTPLock("store", `"value":"v"`)},
		embedded:        {goStore},
		byRestore:       {restored(goStore)},
		embeddedRestore: {restored(goStore)},
	},
}

var detachBriefly = goGrant(lockapi.Options{}, nil, func(ctx context.Context, g *lockapi.Grant) error {
	_, err := g.Detach(ctx, lockapi.DefaultTTL)
	return err
})

// reenterWithMinHold asks for a name that the store has already granted.
func reenterWithMinHold(t *testing.T, s service, name string) error {
	return s.inGo(t, lockapi.Options{}, func(c *lockapi.Client) error {
		mutex := c.Mutex(name).WithReentrantOwner("me")
		_, err := mutex.Acquire(t.Context())
		require.NoError(t, err)
		_, err = mutex.WithMinHold(time.Hour).Acquire(t.Context())
		return err
	})
}

// openWithLongTTL opens another replica like s. The wait would otherwise grow with the TTL.
func openWithLongTTL(t *testing.T, s service, _ string) error {
	replica, err := fleet.Open(t.Context(), fleet.Config{
		Alone: true, Ephemeral: s.ephemeral, BootstrapWait: lockapi.DefaultTTL, Client: lockapi.Options{TTL: time.Hour},
	})
	if err != nil {
		return err
	}
	return replica.Close(t.Context())
}

func TestEveryKindHasARow(t *testing.T) {
	assert.ElementsMatch(t, lasting.Kinds(), slices.Collect(maps.Keys(table)))
	for kind, row := range table {
		for way := range row {
			assert.True(t, slices.ContainsFunc(slices.Collect(maps.Values(places)),
				func(p place) bool { return slices.Contains(p.ways, way) }), "no place gets %v by way of %s", kind, way)
		}
	}
}

// A place refuses each kind, and names the word that accepts the loss. With that word, the same
// request succeeds.
func TestPlacesRefuseWhatTheyWouldForget(t *testing.T) {
	kit.Large(t)
	for name, p := range places {
		if name == "redis" && !backends.HasServers {
			continue
		}
		for _, ephemeral := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, ephemeral=%t", name, ephemeral), func(t *testing.T) {
				t.Parallel()
				p.check(t, ephemeral)
			})
		}
	}
}

func (p place) check(t *testing.T, ephemeral bool) {
	start := func() service {
		s := p.start(t, ephemeral)
		s.ephemeral = ephemeral
		return s
	}
	// A restore needs an unused cluster. One that is refused must leave it so.
	used, unused, count := start(), service{}, 0
	for kind, row := range table {
		for _, way := range p.ways {
			for i, try := range row[way] {
				s := used
				if way == byRestore || way == embeddedRestore {
					if ephemeral || unused == (service{}) {
						unused = start()
					}
					s = unused
				}
				count++
				err, cell := try(t, s, fmt.Sprint("name", count)), fmt.Sprintf("%v, %s, attempt %d", kind, way, i+1)
				switch {
				case slices.Contains(p.lacks, kind):
					assert.Regexp(t, "(?i)not support|unsupported|need a cluster", err, cell)
				case ephemeral, slices.Contains(p.keeps, kind):
					assert.NoError(t, err, cell)
				default:
					assert.Regexp(t, "(?i)ephemeral", err, cell)
				}
			}
		}
	}
}

// The refusal changes nothing, so the same cluster takes the backup afterwards.
func TestRestoreCanAcceptTheLoss(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	s, file := startFleet(t, false), backupAfter(t, goStore, "a")
	restore := "lockd snapshot restore --clients-stopped " + file
	require.ErrorContains(t, shell(restore)(t, s, "a"), "pass --ephemeral")
	require.NoError(t, shell(restore+" --ephemeral")(t, s, "a"))
	assert.NoError(t, shell(`test "$(lockd value $NAME)" = v`)(t, s, "a"))
}
