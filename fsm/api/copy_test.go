package api_test

import (
	"math/rand"
	"reflect"
	"testing"
	"testing/quick"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// One process applies the copy and all others decode, so any difference would make them diverge.
// Reflection sets each field in turn, which covers future ones.
func TestPlainCopyEqualsDecoding(t *testing.T) {
	random := rand.New(rand.NewSource(1))
	var got api.Command
	copied := 0
	for _, op := range []api.Op{api.OpAcquire, api.OpRelease, api.OpRenew} {
		for field := range reflect.TypeFor[api.Command]().Fields() {
			c := api.Command{
				Op: op, Session: 2, Seq: 4,
				Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}},
			}
			setNonzero(reflect.ValueOf(&c).Elem().FieldByIndex(field.Index), random)
			if c.Validate(api.LevelLatest).Status != 0 || !c.CopyIfPlain(&got) {
				continue
			}
			copied++
			want := api.Command{Specs: []api.LockSpec{}}
			require.NoError(t, api.DecodeClientCommand(string(api.AppendCommand(nil, &c)), &want))
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%v with %s:\ncopied  %+v\ndecoded %+v", op, field.Name, got, want)
			}
		}
	}
	require.Greater(t, copied, 50, "too few commands were plain")
}

func setNonzero(v reflect.Value, random *rand.Rand) {
	switch {
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString("a")
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	default:
		value, _ := quick.Value(v.Type(), random)
		v.Set(value)
	}
}
