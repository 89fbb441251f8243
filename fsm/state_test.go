package fsm

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// TestValuesSize: all keys together have a limit, also after a restart, and room again when keys
// are deleted.
func TestValuesSize(t *testing.T) {
	s := New()
	do := func(c api.Command) api.Result {
		return s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Commands: []api.Command{c}})[0].Result
	}
	do(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, Secret: api.Secret{1}, TTL: api.Hour})
	seq := api.Seq(0)
	write := func(w api.Write) api.Result {
		seq++
		return do(api.Command{Op: api.OpWrite, Session: 1, Seq: seq, Mark: seq, Writes: []api.Write{w}})
	}
	s.quotas.Add(nil, quota.KeyBytes, quota.KeyBytesMax-10) // as if others had them
	first := write(api.Write{Name: "a", Kind: api.WritePut, Value: "12345"})
	if r := write(api.Write{Name: "b", Kind: api.WritePut, Value: "123456"}); first.Status != api.StatusOK ||
		r.Status != api.StatusLimit || !strings.Contains(r.Limit.String(), "values") {
		t.Errorf("%+v, then %+v", first, r)
	}
	write(api.Write{Name: "a", Kind: api.WriteDelete, Token: first.Token})
	if r := write(api.Write{Name: "b", Kind: api.WritePut, Value: "123456"}); r.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", r)
	}
	var snapshot bytes.Buffer
	_, err := s.View().WriteTo(&snapshot)
	require.NoError(t, err)
	restored, err := Restore(&snapshot)
	if err != nil || restored.quotas.Total(quota.KeyBytes) != 6 {
		t.Errorf("%v: %d bytes of values", err, restored.quotas.Total(quota.KeyBytes))
	}
}
