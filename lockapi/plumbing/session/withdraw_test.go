package session

import (
	"context"
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// The service rejects a release for another session without that session's credentials.
func TestWithdrawalCarriesTheBeneficiary(t *testing.T) {
	want := api.Command{
		Op: api.OpRelease, Grant: 9, Void: true, Behalf: api.BehalfSelf + 1, For: 7, Secret: api.Secret{1}, Proof: 5,
		Identity: "anna", Specs: []api.LockSpec{backend.Exclusive("a")},
	}
	a := &pendingAcquire{cmd: want}
	a.cmd.Op, a.cmd.Specs = api.OpAcquire, append(a.cmd.Specs, backend.Exclusive("b"))
	release := orphanRelease{grant: 9, withdraws: a}
	if got := release.command(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// A long-lived session must not accumulate the acquires that it has finished with.
func TestWithdrawalLeavesNoState(t *testing.T) {
	ctx := context.Background()
	for name, finish := range map[string]func(*Session, *pendingAcquire){
		"never sent": func(s *Session, a *pendingAcquire) {
			_ = s.withdraw(ctx, a, neverSentError{backend.ErrUnavailable})
		},
		"abandoned": func(s *Session, a *pendingAcquire) { _ = s.withdraw(ctx, a, backend.ErrUnknown) },
		"given up":  func(s *Session, a *pendingAcquire) { _ = s.giveUp(ctx, a, backend.ErrUnknown) },
		"busy":      func(s *Session, a *pendingAcquire) { s.handleResponse(a, &api.Result{Status: api.StatusBusy}) },
		"granted": func(s *Session, a *pendingAcquire) {
			s.handleResponse(a, &api.Result{Status: api.StatusOK, Grant: 1})
			_ = s.withdraw(ctx, a, backend.ErrUnknown)
		},
		"granted before its response": func(s *Session, a *pendingAcquire) {
			a.awaitsResponse = true
			s.settle(a, &api.Result{Status: api.StatusOK, Grant: 1})
			_ = s.handleResponse(a, &api.Result{Status: api.StatusQueued}).Release(ctx)
		},
		"granted without a response": func(s *Session, a *pendingAcquire) {
			a.awaitsResponse = true
			s.settle(a, &api.Result{Status: api.StatusOK, Grant: 1})
			_ = s.withdraw(ctx, a, backend.ErrUnknown)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := testSession(t, &renewing{status: api.StatusOK})
			a := newPendingAcquire(ctx, s.client, &Request{Spec: backend.Exclusive("x")}, true)
			_, err := s.issue(ctx, &a.cmd, a, Ordinary)
			require.NoError(t, err)
			finish(s, a)
			s.tasks.Wait()
			if left := [...]int{len(s.acquires), len(s.grants), s.window.inUse, s.held, s.releasers}; left != [5]int{} {
				t.Errorf("%s: acquires, grants, numbers, holds and releasers: %v", name, left)
			}
		})
	}
}

// releaseRecorder records the releases that a session sends.
type releaseRecorder struct {
	backend.Backend
	releases []api.Command
}

func (b *releaseRecorder) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpRelease {
		b.releases = append(b.releases, c)
	}
	return b.Backend.Do(ctx, c)
}

// The application never got the grant, so its MinHold must not block others.
func TestCancelJustAfterTheGrantVoidsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &releaseRecorder{Backend: &renewing{status: api.StatusOK}}
		s := testSession(t, b)
		a := newPendingAcquire(t.Context(), s.client, &Request{Spec: backend.Exclusive("x")}, true)
		_, err := s.issue(t.Context(), &a.cmd, a, Ordinary)
		require.NoError(t, err)
		s.settle(a, &api.Result{Status: api.StatusOK, Grant: 9})
		_ = s.withdraw(t.Context(), a, context.Canceled)
		s.tasks.Wait()
		if len(b.releases) != 1 || b.releases[0].Grant != 9 || !b.releases[0].Void {
			t.Errorf("got %+v, want one void release of grant 9", b.releases)
		}
	})
}
