package feed

import (
	"math/rand"
	"reflect"
	"testing"
	"testing/quick"

	"github.com/lockd-io/lockd/fsm/api"
)

// A chunk returns every field of a change, even one that is added to api.Change later.
func TestChunkKeepsEveryField(t *testing.T) {
	random := rand.New(rand.NewSource(1))
	for _, field := range reflect.VisibleFields(reflect.TypeFor[api.Change]()) {
		var one api.Change
		for v := reflect.ValueOf(&one).Elem().FieldByIndex(field.Index); v.IsZero(); {
			value, _ := quick.Value(field.Type, random)
			v.Set(value)
		}
		var c chunk
		for _, changes := range [][]api.Change{{{}, one, {}}, {one, {}, one}} {
			for i := range changes {
				c.add(&changes[i])
			}
			for i, want := range changes {
				if got := c.change(uint64(i)); got != want {
					t.Errorf("%s: change %d is %+v, want %+v", field.Name, i, got, want)
				}
			}
			c.reset()
		}
	}
}
