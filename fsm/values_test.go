package fsm

import (
	"bytes"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/quota"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// TestValuesSize: all keys together have a limit, also after a restart, and room again when keys
// are deleted.
func TestValuesSize(t *testing.T) {
	s := New()
	do := func(c Command) Result {
		return s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Commands: []Command{c}})[0].Result
	}
	do(Command{Op: OpOpen, Nonce: Nonce{Lo: 1}, Secret: Secret{1}, TTL: Hour})
	seq := Seq(0)
	write := func(w Write) Result {
		seq++
		return do(Command{Op: OpWrite, Session: 1, Incarnation: 1, Seq: seq, Mark: seq, Writes: []Write{w}})
	}
	s.quotas.Add(nil, quota.KeyBytes, quota.KeyBytesMax-10) // as if others had them
	first := write(Write{Name: "a", Kind: WritePut, Value: "12345"})
	if r := write(Write{Name: "b", Kind: WritePut, Value: "123456"}); first.Status != StatusOK ||
		r.Status != StatusLimit || !strings.Contains(r.Limit.String(), "values") {
		t.Errorf("%+v, then %+v", first, r)
	}
	write(Write{Name: "a", Kind: WriteDelete, Token: first.Token})
	if r := write(Write{Name: "b", Kind: WritePut, Value: "123456"}); r.Status != StatusOK {
		t.Errorf("%+v", r)
	}
	var snapshot bytes.Buffer
	_, err := s.View().WriteTo(&snapshot)
	require.NoError(t, err)
	restored, err := Restore(&snapshot)
	if err != nil || restored.quotas.Total(quota.KeyBytes) != 6 {
		t.Errorf("%v: %d bytes of values", err, restored.quotas.Total(quota.KeyBytes))
	}
}
