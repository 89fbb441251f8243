package web

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/serving/overview"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// getMounted sends a GET request from this machine to the read-only handler, below a prefix.
func getMounted(s *Server, path string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "http://localhost/debug/lockd"+path, nil)
	r.RemoteAddr = "127.0.0.1:5"
	http.StripPrefix("/debug/lockd", s.ReadOnly(true)).ServeHTTP(w, r)
	return w
}

func TestMountedRedirectKeepsThePrefix(t *testing.T) {
	_, s := newOperated(t)
	response := getMounted(s, "/ui/").Result()
	defer response.Body.Close()
	response.Request = httptest.NewRequest("GET", "/debug/lockd/ui/", nil)
	to, err := response.Location()
	require.NoError(t, err)
	assert.Equal(t, "/debug/lockd/ui", to.Path)
}

func TestMountedIndexListsOnlyReads(t *testing.T) {
	s := serverFor(t, &fakeNode{}, fixture{})
	own, mounted := get(s.Handler(), "/").Body.String(), getMounted(s, "/").Body.String()
	for _, to := range routes() {
		want := strings.HasPrefix(to.action, "GET ") && to.action != openStream
		if !strings.Contains(own, to.action) || strings.Contains(mounted, to.action) != want {
			t.Errorf("%s: the port lists\n%s\nand the handler lists\n%s", to.action, own, mounted)
		}
	}
}

func TestMountedOverviewOffersNoActions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s := newOperated(t)
		for mayAct, h := range map[bool]http.Handler{true: s.Handler(), false: s.ReadOnly(true)} {
			for _, accept := range []string{typeJSON, typeEvents} {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/v1/overview?lock=x", nil)
				r.Header.Set("Accept", accept)
				h.ServeHTTP(w, r)
				cancel()
				var page overview.Page
				require.NoError(t, json.NewDecoder(strings.NewReader(strings.TrimPrefix(w.Body.String(), "data: "))).Decode(&page))
				assert.Equal(t, overview.Rights{Transfer: mayAct, All: true}, page.May)
				assert.Equal(t, mayAct, page.Chosen.MayRelease)
			}
		}
		assert.NoError(t, closeServer(t.Context(), s))
		assert.Equal(t, http.StatusServiceUnavailable, get(s.Handler(), "/v1/overview").Code)
		assert.Zero(t, s.service.Usage.Total(usage.Followers))
	})
}

func TestMountedClientsHaveTheirOwnQuotas(t *testing.T) {
	s := serverFor(t, &fakeNode{}, fixture{})
	s.service.Usage.Of("127.0.0.1").Add(usage.Requests, usage.RequestsMax)
	w := getMounted(s, "/v1/locks")
	require.Contains(t, w.Body.String(), "127.0.0.1")
	assert.Equal(t, "close", w.Header().Get("Connection"))
	w = httptest.NewRecorder()
	s.ReadOnly(false).ServeHTTP(w, httptest.NewRequest("HEAD", "/healthz", nil))
	assert.Equal(t, http.StatusOK, w.Code)
}
