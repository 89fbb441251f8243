package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// Other names' changes fail no write until there are more than tracesMax.
func TestTracesMax(t *testing.T) {
	s := New()
	apply(s, parseCommand(t, "open a ttl=1h"))
	write := func(w api.Write) api.Status {
		seq := api.Seq(s.Applied())
		return apply(s, api.Command{Op: api.OpWrite, Session: 1, Seq: seq, Mark: seq, Writes: []api.Write{w}}).Status
	}
	require.Equal(t, api.StatusOK, write(api.Write{Name: "other", Kind: api.WritePut}))
	watch := api.Write{Name: "watched", Since: s.Applied()}
	for i := range tracesMax {
		s.leaveTrace(fmt.Sprint(i))
	}
	assert.Equal(t, api.StatusOK, write(watch))
	assert.Greater(t, s.Steps(), tracesMax/tracesPerStep)

	view, full := s.View(), snapshot(t, s)
	s.leaveTrace("one more")
	assert.Len(t, s.traces.recent, tracesMax)
	assert.Equal(t, api.StatusBusy, write(watch))
	assert.True(t, bytes.Equal(full, viewBytes(t, view)), "an earlier View has changed")

	_, err := Restore(bytes.NewReader(full))
	require.NoError(t, err)
	s.traces.recent = append(s.traces.recent, s.traces.recent[tracesMax-1])
	_, err = Restore(bytes.NewReader(snapshot(t, s)))
	require.ErrorIs(t, err, api.ErrCorrupt)
}

func TestCheckTraces(t *testing.T) {
	for name, bad := range map[string]traces{
		"future entry":       {recent: []trace{{index: 100}}},
		"future time":        {recent: []trace{{at: api.InstantMax}}},
		"earlier entry":      {recent: []trace{{index: 2}, {index: 1}}},
		"earlier time":       {recent: []trace{{at: 2}, {at: 1}}},
		"before the dropped": {recent: []trace{{index: 1}}, dropped: 2},
	} {
		s := exampleState(t)
		s.traces = bad
		assert.ErrorContains(t, s.Check(), "I15:", name)
	}
}
