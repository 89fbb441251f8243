package web

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

const tryA = `"op":"acquire","locks":[{"name":"a"}]`

// inspectA returns the lock a.
func (c *streamClient) inspectA(id int) map[string]any {
	c.t.Helper()
	return c.call(id, `"op":"inspect","name":"a"`, "ok")["lock"].(map[string]any)
}

func TestStreamMinHoldNeedsADeliveredGrant(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	const acquire = waitForA + `,"min_hold_ms":3600000`
	c.call(2, releaseOf(c.call(1, acquire, "ok"))+`,"void":true`, "ok")
	c.call(3, acquire, "ok")
	c.call(4, acquire, "queued")
	c.call(5, `"op":"abandon","target":3`, "ok")
	c.expect(`{"event":"done","id":4,"status":"ok"}`)
	c.call(6, `"op":"abandon","target":4`, "ok")
	c.call(8, releaseOf(c.call(7, acquire, "ok")), "ok")
	c.call(9, tryA, "busy")
}

func TestStreamShowsNotes(t *testing.T) {
	long := strings.Repeat("é", 200)
	for note, want := range map[string]string{
		`"who":"anna","why":"fix: now"`: "anna|fix: now|",
		`"who":"anna"`:                  "anna|<nil>|",
		`"why":"fix"`:                   "<nil>|fix|",
		`"why":"` + long + `"`:          "<nil>|" + long[:114] + "…|",
	} {
		_, address := serveStreams(t, newBackend(t))
		c, _ := openStreamAs(t, address, 1, "")
		c.call(1, tryA+","+note, "ok")
		c.call(2, tryA+","+note, "busy")
		h := c.inspectA(3)["holders"].([]any)[0].(map[string]any)
		assert.Equal(t, want, fmt.Sprintf("%v|%v|%v", h["who"], h["why"], h["owner"]))
	}
}

// Two tasks with the same note are two owners: one can wait for the other without a deadlock.
func TestStreamNotesAreNotOwners(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	const acquire = `"op":"acquire","locks":[{"name":%q}],"wait_ms":-1,"who":"anna","why":"fix","within":[%s]`
	a := c.call(1, fmt.Sprintf(acquire, "a", ""), "ok")
	b := c.call(2, fmt.Sprintf(acquire, "b", ""), "ok")
	c.call(3, fmt.Sprintf(acquire, "a", fmt.Sprintf("%q", b["grant"])), "queued")
	text := c.call(4, fmt.Sprintf(acquire, "b", fmt.Sprintf("%q", a["grant"])), "deadlock")["error"].(string)
	c.check(strings.Contains(text, "for anna: fix") && !strings.Contains(text, "~"), "the error is %q", text)
}

func TestStreamReportsWantedOnce(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	watch := func(grant document) string { return fmt.Sprintf(`"op":"watch","grant":%q`, grant["grant"]) }
	first := c.call(1, waitForA, "ok")
	c.call(2, watch(first), "ok")
	c.call(3, waitForA, "queued")
	c.expect(fmt.Sprintf(`{"event":"wanted","seen":1,"grant":%q}`, first["grant"]))
	c.call(4, waitForA, "queued")
	c.call(5, watch(first), "ok")
	c.call(6, releaseOf(first), "ok")
	second := c.expect(`{"event":"done","seen":2,"id":3}`)
	c.call(7, watch(first), "not_held")
	c.call(8, watch(second), "ok") // request 4 already waits
	c.expect(fmt.Sprintf(`{"event":"wanted","seen":3,"grant":%q}`, second["grant"]))
}

func TestStreamStoresValues(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	grant := c.call(1, `"op":"acquire","locks":[{"name":"s","mode":"shared"},{"name":"a"}]`, "ok")
	store := func(fields string) string { return fmt.Sprintf(`"op":"store","grant":%q,%s`, grant["grant"], fields) }
	wantStored := func(id int, field string, want any) {
		t.Helper()
		stored, _ := c.inspectA(id)["stored"].(map[string]any)
		assert.Equal(t, want, stored[field])
	}
	c.call(2, store(`"name":"a","value":"one"`), "ok")
	wantStored(3, "token", grant["tokens"].([]any)[1])
	c.call(4, store(`"name":"a"`), "ok")
	wantStored(5, "token", nil)
	c.call(6, store(`"name":"a","value_base64":"/w=="`), "ok")
	wantStored(7, "value_base64", "/w==")

	c.call(9, `"op":"abandon","target":8`, "ok")
	c.call(10, store(`"name":"a","value":"last"`), "ok")
	c.call(2, store(`"name":"a","value":"one"`), "ok") // a delayed duplicate
	c.call(8, store(`"name":"a","value":"late"`), "abandoned")
	c.call(11, store(`"name":"s","value":"v"`), "mode_conflict")
	c.call(12, store(`"name":"other","value":"v"`), "not_held")
	stranger, _ := openStreamAs(t, address, 2, "")
	stranger.call(1, store(`"name":"a","value":"v"`), "not_held")
	c.call(13, releaseOf(grant), "ok")
	c.call(14, store(`"name":"a","value":"v"`), "not_held")
	wantStored(15, "value", "last")
}

// A candidate gives up one leadership whether or not it gets another.
func TestStreamCampaignsDoNotDeadlock(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	for field, last := range map[string]string{"candidate": "queued", "owner": "deadlock"} {
		id := len(field) * 10
		for i, step := range []struct{ who, name, status string }{
			{"anna", "a", "ok"}, {"ben", "b", "ok"}, {"anna", "b", "queued"}, {"ben", "a", last},
		} {
			c.call(id+i, fmt.Sprintf(`"op":"acquire","wait_ms":-1,"locks":[{"name":%q}],%q:%q`,
				field+step.name, field, field+step.who), step.status)
		}
	}
}
