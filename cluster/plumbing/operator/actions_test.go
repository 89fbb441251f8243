package operator

import (
	"context"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
)

func TestActionsKeepEveryField(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, c *Client) {
		s.expect(`/v1/members {"action":"add","id":"i","address":"a","old":"o","non_voter":true,"dry_run":true}`,
			200, "data: {\"step\":\"1\"}\n\ndata: {\"step\":\"2\"}\n\ndata: {\"done\":true}\n\n")
		change := admin.MemberChange{Action: admin.AddMember, ID: "i", Address: "a", Old: "o", NonVoter: true, DryRun: true}
		progress := ""
		require.NoError(t, c.ChangeMembers(t.Context(), change, func(text string) { progress += text }))
		assert.Equal(t, "12", progress)

		s.expect(`/v1/upgrade/finalize {"dry_run":true}`, 200, `{"level":1,"latest":3,"nodes":[{"id":"n","latest":2}]}`)
		upgrade, err := c.Finalize(t.Context(), true)
		require.NoError(t, err)
		assert.Equal(t, admin.Upgrade{Level: 1, Latest: 3, Nodes: []admin.NodeLevel{{ID: "n", Latest: 2}}}, upgrade)

		s.expect(`/v1/locks/x/revoke {"session":"1","token":"2"}`, 200, `{"grants":3,"token":"4"}`)
		forced, err := c.ForceRelease(t.Context(), "x", 1, 2)
		require.NoError(t, err)
		assert.Equal(t, admin.Forced{Grants: 3, Token: 4}, forced)

		for o, request := range map[admin.Restore]string{
			{NoBackup: true, Force: true}: "clients_stopped=false&force=true&longest_ttl_ms=0&min_token=0&" +
				"no_backup=true ",
			{MinToken: 1, ClientsStopped: true, LongestTTL: time.Millisecond + 1}: "clients_stopped=true&force=false&" +
				"longest_ttl_ms=2&min_token=1&no_backup=false backup",
		} {
			s.expect("/v1/restore?"+request, 200, `{"floor":"3","grace_ms":4,"keys":5,"holds":6,"without_expiry":["x"]}`)
			done, err := c.RestoreSnapshot(t.Context(), strings.NewReader("backup"), o)
			require.NoError(t, err)
			assert.Equal(t, admin.Restored{
				Floor: 3, Quiet: 4 * time.Millisecond, Keys: 5, Holds: 6, WithoutExpiry: []string{"x"},
			}, done)
		}
	})
}

// An action that was cut off might have taken effect. None is sent again, here or to another node.
func TestActionsAreSentOnce(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, _ *Client) {
		s.set(map[string]admin.Status{"a:1": member("c1", "a", "a"), "b:1": member("c1", "b", "a")})
		c, ctx := s.open(remote.Options{}, "a:1", "b:1"), t.Context()
		second := func(_ any, err error) error { return err }
		for _, act := range []func() error{
			func() error { return c.ChangeMembers(ctx, admin.MemberChange{}, nil) },
			func() error { return second(c.ForceRelease(ctx, "x", 0, 0)) },
			func() error { return second(c.Finalize(ctx, false)) },
			func() error { return second(c.RestoreSnapshot(ctx, strings.NewReader("backup"), admin.Restore{})) },
			func() error { return second(c.EndIdentity(ctx, "x")) },
			func() error { return c.EndSession(ctx, 1) },
			func() error { return second(c.Recover(ctx, Reply{Endpoint: "a:1", Address: "a:1"}, admin.Recovery{})) },
			func() error {
				_, _, err := c.Free(ctx, admin.Free{})
				return err
			},
		} {
			for _, row := range []struct {
				step http.HandlerFunc
				want error
			}{
				{disconnect, backend.ErrUnknown},
				{reply(502, "a proxy's page"), backend.ErrUnknown},
				{reply(504, `{"code":"unknown"}`), backend.ErrUnknown},
				{reply(503, `{"code":"unavailable"}`), backend.ErrUnavailable},
				{reply(409, `{"code":"refused"}`), backend.ErrRefused},
				{reply(429, `{"code":"limit"}`), backend.ErrOverloaded},
				{reply(421, `{"code":"wrong_cluster"}`), backend.ErrInvalid},
			} {
				s.steps <- row.step
				wantOutcome(t, act(), row.want)
			}
		}
	})
}

func TestChangeEndsWithItsOutcome(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, c *Client) {
		for last, want := range map[string]error{
			"":                         backend.ErrUnknown,
			`data: {"do`:               backend.ErrUnknown,
			`data: {"code":"refused"}`: backend.ErrRefused,
		} {
			s.steps <- reply(200, "data: {\"step\":\"1\"}\n\n"+last)
			wantOutcome(t, c.ChangeMembers(t.Context(), admin.MemberChange{}, func(string) {}), want)
		}
	})
}

// The node is to give up first. If it does not, the outcome is unknown.
func TestActionHasDeadline(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, c *Client) {
		s.steps <- func(_ http.ResponseWriter, r *http.Request) {
			assert.Equal(t, "3599500", r.Header.Get("Lockd-Timeout-Ms"))
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		_, err := c.Finalize(ctx, false)
		wantOutcome(t, err, backend.ErrUnknown)
		require.Error(t, ctx.Err(), "want the client to wait until its deadline")
	})
}

func TestIncompleteBackupIsAnError(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, c *Client) {
		send := func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", typeBackup)
			_, _ = io.WriteString(w, "ab")
			_ = http.NewResponseController(w).Flush()
		}
		var saved strings.Builder
		s.steps <- send
		require.NoError(t, c.SaveSnapshot(t.Context(), &saved))
		assert.Equal(t, "ab", saved.String())
		s.steps <- send
		assert.ErrorIs(t, c.SaveSnapshot(t.Context(), (*os.File)(nil)), os.ErrInvalid, "a failed write")
		s.steps <- func(w http.ResponseWriter, r *http.Request) {
			send(w, r)
			disconnect(w, r)
		}
		assert.ErrorIs(t, c.SaveSnapshot(t.Context(), io.Discard), io.ErrUnexpectedEOF, "a truncated response")
	})
}
