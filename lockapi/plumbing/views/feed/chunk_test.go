package feed

import (
	"fmt"
	"math/rand"
	"reflect"
	"strings"
	"testing"
	"testing/quick"

	"github.com/lockd-io/lockd/fsm/api"
)

// mutate gives a random value to about a third of a struct's fields, at any depth.
func mutate(v reflect.Value, random *rand.Rand) {
	for _, field := range v.Fields() {
		if field.Kind() == reflect.Struct {
			mutate(field, random)
			continue
		}
		switch random.Intn(6) {
		case 0:
			field.SetZero()
		case 1:
			value, _ := quick.Value(field.Type(), random)
			field.Set(value)
		}
	}
}

// A feed returns every field of a change, even one that is added to api.Change later.
func TestFeedKeepsEveryField(t *testing.T) {
	random := rand.New(rand.NewSource(1))
	changes := make([]api.Change, 20*chunkSize+1)
	var next api.Change
	for i := range changes {
		mutate(reflect.ValueOf(&next).Elem(), random)
		changes[i] = next
	}
	var f Feed
	f.Add(1, changes)
	for i, want := range changes {
		if got, index := f.change(uint64(i)), f.entry(uint64(i)); got != want || index != want.Index {
			t.Fatalf("change %d is %+v in entry %d, want %+v", i, got, index, want)
		}
	}
}

// typicalChanges returns a chunk's worth of grants and releases by one session.
func typicalChanges() (all []api.Change) {
	for i := range uint64(chunkSize) {
		all = append(all, api.Change{
			Index: api.Index(1e6 + i), At: api.Instant(1e13 + i*1e6), Kind: api.ChangeGranted + api.ChangeKind(i%2),
			Name: fmt.Sprint("invoice/", 1e5+i/2), Session: 1 << 50, Label: "billing on host-17",
			Owner: fmt.Sprint("~1.", 1000+i/2), Mode: api.Exclusive, Grant: api.GrantID(1e15 + i/2),
			Token: api.Token(1e15 + i/2),
		})
	}
	return all
}

func TestAddAllocatesOnlyPerChunk(t *testing.T) {
	var f Feed
	changes := typicalChanges()
	if got := testing.AllocsPerRun(1000, func() { f.Add(1, changes) }); got > 2 {
		t.Errorf("%v allocations for %d changes, want at most 2", got, len(changes))
	}
}

func TestChunksAreSmallEvenAfterLongStrings(t *testing.T) {
	var f Feed
	f.Add(1, []api.Change{{}, {Owner: strings.Repeat("x", 1<<20)}})
	for range 4 {
		f.Add(1, typicalChanges())
	}
	for _, c := range f.chunks[2:] {
		if got := cap(c.data) / chunkSize; got > 55 {
			t.Errorf("%d bytes per change, want at most 55", got)
		}
	}
}
