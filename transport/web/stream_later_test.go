package web

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestStreamRejectsWhatItDoesNotUnderstand(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	for i, fields := range []string{
		`"op":"later"`,
		waitForA + `,"priority":1`,
		`"op":"acquire","locks":[{"name":"a","priority":1}]`,
		`"op":"store","grant":"1","name":"a","value":"` + strings.Repeat("v", 3*streamLineSizeMax) + `"`,
	} {
		assert.Contains(t, c.call(i+1, fields, "unsupported")["error"], "older than the client")
	}
	c.call(100, waitForA, "ok")
}

func TestLineAfterALongOneIsServed(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	long := `{"op":"renew","id":1,"mark":1}` + strings.Repeat(" ", streamLineSizeMax)
	c.send(long + "\n" + `{"op":"renew","id":2,"mark":1}`)
	c.expect(`{"id":1,"status":"unsupported"}`)
	c.expect(`{"id":2,"status":"ok"}`)
	c.send(`{"value":"` + strings.Repeat("v", 2*streamLineSizeMax) + `","id":3}`)
	c.expect(`{"event":"error","status":"unsupported"}`)
}

func TestUnknownPartsOfAnHTTPRequestSuggestAnUpgrade(t *testing.T) {
	s, _ := serveStreams(t, newBackend(t))
	for _, path := range []string{"/v1/later", "/v1/locks?later=1"} {
		assert.Contains(t, get(s.Handler(), path).Body.String(), "older than the client", path)
	}
	r, _ := http.NewRequest(http.MethodPost, "/", strings.NewReader(`{"later":1}`))
	assert.ErrorContains(t, decode(r, new(sessionRequest)), "older than the client")
}
