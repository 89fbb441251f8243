package wire

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// notSent lists the fields that the protocol omits.
var notSent = strings.Fields(`Query.Optimistic Query.Brief Query.Chain Condition.Stalled
	HolderView.ByValue HolderView.Value HolderView.Manual
	WaiterView.Within Change.Unheld Change.Rewritten
	Change.Identity Change.Alias`)

// fill sets all transmitted fields to random values. Only booleans can be zero.
func fill(v reflect.Value, r *rand.Rand, depth int) {
	switch kind := v.Kind(); {
	case v.CanInt():
		v.SetInt(1 + r.Int64N(100))
	case v.CanUint():
		v.SetUint(1 + r.Uint64N(100))
	case kind == reflect.Bool:
		v.SetBool(r.IntN(2) == 0)
	case kind == reflect.String:
		v.SetString(fmt.Sprint(r.Int32()))
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), r, depth)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			if !slices.Contains(notSent, v.Type().Name()+"."+v.Type().Field(i).Name) {
				fill(v.Field(i), r, depth)
			}
		}
	case depth > 0: // locks nest
		if kind == reflect.Slice {
			v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		}
		for i := range v.Len() {
			fill(v.Index(i), r, depth-1)
		}
	}
}

// roundTrip checks that transmit returns its argument, in which it may first clear fields.
func roundTrip[T any](t *testing.T, transmit func(*T) T) {
	t.Helper()
	r := rand.New(rand.NewPCG(1, 2))
	for range 16 {
		var want T
		fill(reflect.ValueOf(&want).Elem(), r, 2)
		if got := transmit(&want); !reflect.DeepEqual(got, want) {
			t.Fatalf("got  %+v\nwant %+v", got, want)
		}
	}
}

func TestMessagesKeepEveryField(t *testing.T) {
	roundTrip(t, func(q *backend.Query) backend.Query { return QueryOf(QueryRequest(*q)) })
	roundTrip(t, func(s *admin.Status) admin.Status {
		s.Obstacle = "" // Hello carries it
		return StatusOf(StatusResponse(*s))
	})
	roundTrip(t, func(v *backend.View) backend.View {
		*v = backend.View{Index: v.Index, At: v.At, More: v.More, Locks: v.Locks}
		return ViewOf(ViewResponse(*v))
	})
	roundTrip(t, func(v *backend.View) backend.View {
		v.Locks = nil
		return ViewOf(JobsResponse(backend.Query{Name: "x"}, *v))
	})
	roundTrip(t, func(all *[]api.Change) []api.Change {
		for i := range *all {
			(*all)[i].Message = "" // a watch never has a ChangeMessage
		}
		return AppendEvents(nil, slices.Collect(EventsMessages(backend.Events{All: *all}))[0])
	})
}

func TestJobListOmitsOutput(t *testing.T) {
	job := &api.Job{Runs: []*api.Run{{RunEnd: api.RunEnd{Output: "text"}}}}
	v := ViewOf(JobsResponse(backend.Query{}, backend.View{Jobs: []api.JobView{{Job: job}}}))
	require.Empty(t, v.Jobs[0].Runs[0].Output, "the output was sent")
}

func TestLargePagesAreCut(t *testing.T) {
	half := strings.Repeat("x", pageSizeCutoff/2)
	jobs := slices.Repeat([]api.JobView{{Job: &api.Job{Name: half}}}, 3)
	for name, m := range map[string]*lockdv1.InspectResponse{
		"locks": ViewResponse(backend.View{Locks: slices.Repeat([]api.LockView{{Name: half}}, 3)}),
		"jobs":  JobsResponse(backend.Query{}, backend.View{Jobs: jobs}),
	} {
		if items := proto.Size(m) / len(half); items != 2 || !m.GetMore() {
			t.Errorf("%d %s, more: %t", items, name, m.GetMore())
		}
	}
}

func TestLargeBatchesOfEventsAreSplit(t *testing.T) {
	for events, want := range map[int]int{0: 1, eventsPerMessage: 1, eventsPerMessage + 1: 2} {
		var got []api.Change
		for m := range EventsMessages(backend.Events{Index: 7, All: make([]api.Change, events)}) {
			want--
			got = AppendEvents(got, m)
			require.EqualValues(t, 7, m.GetIndex(), "wrong Index or More")
			require.Equal(t, want > 0, m.GetMore(), "wrong Index or More")
		}
		require.Zero(t, want, "wrong number of messages or events")
		require.Len(t, got, events, "wrong number of messages or events")
	}
}
