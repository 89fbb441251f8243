package web

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A stream's limits bound what is outstanding, not what it has served. A missing reset shows only
// on a connection that lives beyond each of them.
func TestStreamOutlivesItsLimits(t *testing.T) {
	s, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	c.call(1, waitForA, "ok")
	id := 1
	for range 2 * streamReadsMax {
		id++
		c.call(id, `"op":"inspect","name":"a"`, "ok")
	}
	const batch = 128
	for seen := 0; seen <= max(streamEventsMax, streamInFlightMax); {
		mark := id + 1
		var lines []string
		for range batch { // each times out, which is an event
			id++
			lines = append(lines, fmt.Sprintf(
				`{"id":%d,"mark":%d,"seen":%d,"op":"acquire","locks":[{"name":"a"}],"wait_ms":1}`, id, mark, seen))
		}
		c.send(strings.Join(lines, "\n"))
		for range 2 * batch {
			m := c.expect(`{}`)
			if m["status"] != "queued" {
				seen++
				c.check(m["event"] == "done" && m["seen"] == float64(seen), "got %v, want event %d", m, seen)
			}
		}
	}
	wantOnlyStreamCharged(t, s)
}

// A copy of a process differs from the original only in its salt.
func TestStreamComparesSalts(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	c.call(1, waitForA+`,"salt":5`, "ok")
	c.call(1, waitForA+`,"salt":5`, "ok")
	c.send(`{"id":1,"mark":1,"salt":6,` + waitForA + `}`)
	m := c.expect(`{}`)
	c.check(m["event"] == "ended", "the copy got %v", m)
}

// An attachRecorder keeps the latest attach.
type attachRecorder struct {
	backend.Backend
	latest atomic.Pointer[backend.Attachment]
}

func (b *attachRecorder) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	b.latest.Store(&a)
	return b.Backend.Attach(ctx, a)
}

// Both ways to continue a session pass the client's stamp on, so that the cluster notices if its
// disks were rolled back.
func TestStampReachesTheBackend(t *testing.T) {
	b := &attachRecorder{Backend: newBackend(t)}
	_, address := serveStreams(t, b)
	c, session := openStreamAs(t, address, 1, "")
	latest := c.call(1, waitForA, "ok")["stamp"]
	openStreamAs(t, address, 1, fmt.Sprintf(`,"session":%q,"stamp":%q`, session, latest))
	got := fmt.Sprintf("%016x", uint64(b.latest.Load().Observed))
	c.check(got == latest, "the stream presents %s, want %v", got, latest)

	synctest.Test(t, func(t *testing.T) {
		machine := newBackend(t)
		b := &attachRecorder{Backend: machine}
		renewed := <-newTestServerWith(t, machine, b).open().renew(`{"stamp":"0000000000000010"}`)
		require.EqualValues(t, 0x10, b.latest.Load().Observed, fmt.Sprint("a renewal drops the stamp: ", renewed))
	})
}
