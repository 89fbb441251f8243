package frame

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// messages returns one message of each type, with all fields set.
func messages() []Message {
	known := Known{Key: data.Key{Held: true, Value: "v", Foreign: true, Left: 1}, Refusal: "NOPERM"}
	return []Message{
		&Ready{Warning: "no filter"},
		&Script{
			Sum: "5f", Text: "return 1", CompileOnly: true, Prefix: "redis/2/", Keys: []string{"a", ""},
			Arguments: []string{"1"}, Known: []Known{known, {}}, Others: []string{"b"}, Interactive: true,
		},
		&Request{Name: "a", List: true},
		&Response{Known: known, Names: []string{"a", "b"}, Abort: true},
		&Result{
			Outcome: Failed, Text: "ERR", DidRead: true,
			Reply: []any{nil, int64(-1), "s", data.Status("OK"), data.Error("ERR"), []any{}, []any{[]any{int64(1) << 62}},
				data.Map{"k", data.Double(-1.5)}, data.Set{"a"}},
			Changes: []Change{{
				At: 1, Change: data.Change{Effect: data.Puts, Value: "v", TTL: time.Minute, NewExpiry: true, Timed: true},
			}},
			Messages: []data.Message{{Channel: "c", Text: "t"}},
			Took:     time.Millisecond,
		},
	}
}

// read reads a message without its Size, which is not sent.
func read(b []byte) (uint64, Message, error) {
	id, m, err := Read(bufio.NewReader(bytes.NewReader(b)))
	if r, is := m.(*Result); is {
		r.Size = 0
	}
	return id, m, err
}

func TestMessages(t *testing.T) {
	for _, m := range messages() {
		b := Append(nil, 7, m)
		if id, got, err := read(b); id != 7 || err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%d %+v %v, not %+v", id, got, err, m)
		}
		for n := range b { // a worker can exit in the middle of a write
			if _, _, err := read(b[:n]); err == nil {
				t.Errorf("the first %d of %d bytes of %T are a message", n, len(b), m)
			}
		}
	}
}

// An oversized reply is not encoded in full, since a script can repeat one string many times.
func TestTooLargeReply(t *testing.T) {
	var reply []any
	for range 10 {
		reply = append(reply, strings.Repeat("x", SizeMax))
	}
	if n := len(Append(nil, 7, &Result{Reply: reply})); n <= SizeMax || n > 2*SizeMax {
		t.Errorf("%d bytes", n)
	}
}

// A short message cannot make the node allocate much memory, even with nested lists.
func TestClaimedLists(t *testing.T) {
	// each has nearly as many elements as there are bytes
	b := append([]byte{0, 0, 0, 0, (*Result)(nil).kind(), 1, 0, 0}, strings.Repeat("\x05\xff\xff\x3b", depthMax)...)
	b = append(b, make([]byte, SizeMax-len(b)+sizeBytes)...)
	binary.LittleEndian.PutUint32(b, uint32(len(b)-sizeBytes))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, _, err := read(b)
	runtime.ReadMemStats(&after)
	if used := (after.TotalAlloc - before.TotalAlloc) >> 20; !errors.Is(err, ErrInvalid) || used > 40 {
		t.Errorf("%v, after %d MiB", err, used)
	}
}

// Worker output yields an error or a message, never a panic.
func FuzzRead(f *testing.F) {
	for _, m := range messages() {
		f.Add(Append(nil, 7, m)[sizeBytes:])
	}
	f.Add(Append(nil, 7, &Result{Reply: data.Double(math.NaN())})[sizeBytes:])
	f.Fuzz(func(t *testing.T, text []byte) {
		id, m, err := read(append(binary.LittleEndian.AppendUint32(nil, uint32(len(text))), text...))
		if err != nil {
			return
		}
		again, same, err := read(Append(nil, id, m))
		if again != id || err != nil || !isSame(same, m) {
			t.Errorf("%+v is read as %+v, %v", m, same, err)
		}
	})
}

// isSame is reflect.DeepEqual, except that NaN equals itself. The text has every field, and the
// encoding has the types of a reply.
func isSame(a, b Message) bool {
	return fmt.Sprintf("%#v", a) == fmt.Sprintf("%#v", b) && bytes.Equal(Append(nil, 0, a), Append(nil, 0, b))
}

// A node retains requested names until the script ends, so it rejects long ones.
func TestLongNameInRequest(t *testing.T) {
	for _, m := range []*Request{{Name: strings.Repeat("x", NameMax+1)},
		{Name: strings.Repeat("x", NameMax+1), List: true}} {
		if _, _, err := read(Append(nil, 7, m)); !errors.Is(err, ErrInvalid) {
			t.Errorf("List: %v: %v", m.List, err)
		}
	}
	_, _, err := read(Append(nil, 7, &Request{Name: strings.Repeat("x", NameMax)}))
	assert.NoError(t, err)
}
