package wire

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

func TestCallErrorsRoundTrip(t *testing.T) {
	for _, kind := range []error{
		backend.ErrInvalid, backend.ErrUnsupported, backend.ErrCompacted, backend.ErrSessionGone, backend.ErrForbidden,
		backend.ErrBadSecret, backend.ErrRefused, backend.ErrUnavailable,
	} {
		sent := fmt.Errorf("detail: %w", kind)
		if got := ErrorOf(StatusError(sent)); !errors.Is(got, kind) || got.Error() != sent.Error() {
			t.Errorf("%v became %#v", sent, got)
		}
	}
	overload := &backend.OverloadError{What: "a queue", RetryAfter: time.Second}
	require.Equal(t, overload, ErrorOf(StatusError(overload)), "the overload changed")
	require.ErrorIs(t, ErrorOf(status.Error(codes.Aborted, "")), backend.ErrUnknown)
	for err, want := range map[error]codes.Code{
		nil: codes.OK, context.Canceled: codes.Canceled, context.DeadlineExceeded: codes.DeadlineExceeded,
	} {
		require.Equal(t, want, status.Code(ErrorOf(StatusError(err))), want.String())
	}
}

// One packer sends all responses, and no frame repeats an earlier one's content.
func TestCommandErrorsRoundTrip(t *testing.T) {
	result := func(s api.Status) Outcome { return Outcome{Outcome: api.Outcome{Result: api.Result{Status: s}}} }
	limit := &backend.LimitError{Limit: api.LimitName, Value: 2, Identity: "me", Allowed: 1}
	p := NewPacker()
	p.Hello(&lockdv1.Hello{})
	require.Len(t, p.Take(nil), 1, "an empty hello was not sent")
	for sent, want := range map[error]Outcome{
		backend.ErrBadSecret:   result(api.StatusBadSecret),
		backend.ErrSessionGone: result(api.StatusSessionGone),
		backend.ErrInvalid:     result(api.StatusInvalid),
		backend.ErrUnsupported: result(api.StatusLevel),
		backend.ErrClosed:      {Refusal: lockdv1.Refusal_REFUSAL_UNAVAILABLE},
		limit:                  {Outcome: api.Outcome{Result: limit.Result()}},

		errors.Join(backend.ErrUnknown, &backend.OverloadError{}): {Refusal: lockdv1.Refusal_REFUSAL_UNKNOWN},
		fmt.Errorf("%w%s", backend.ErrForbidden, "\xff"): {
			Refusal: lockdv1.Refusal_REFUSAL_FORBIDDEN, Reason: backend.ErrForbidden.Error() + "?",
		},
	} {
		want.Kind, want.Pos = api.OutcomeResponse, -1
		want.Key = acquire(1).Key()
		p.Response(want.Key, &api.Result{}, sent)
		frame := p.Take(nil)[0].(*lockdv1.ServerFrame)
		got, err := AppendOutcomes(nil, frame)
		if err != nil || !reflect.DeepEqual(got, []Outcome{want}) || frame.GetHello() != nil {
			t.Errorf("%v: got %+v, %v; want only %+v", sent, got, err, want)
		}
	}
}
