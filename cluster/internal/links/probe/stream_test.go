package probe

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/placement"
)

const example = `{"priority":1,"uptime_ns":2,"unfit":true,"write_ns":3,"delay_ns":4,"peak_delay_ns":5,` +
	`"links":{"b":{"round_trip_ns":6,"loss":0.5}},` +
	`"move":{"number":7,"reason":"undone","from":"b","age_ns":8,"strikes":9},"leads":10,"clock":11}`

func TestFormat(t *testing.T) {
	m, err := decode(frameMessage, []byte(`{"of_a_later_build":1,`+example[1:]))
	require.NoError(t, err)
	if text, _ := json.Marshal(m); string(text) != example {
		t.Errorf("got %s; want %q", text, example)
	}
	for _, bad := range []string{
		`{`, `{"priority":101}`, `{"write_ns":-1}`, `{"delay_ns":9000000000000000000}`, `{"links":{"":{}}}`,
		`{"links":{"b":{"loss":2}}}`, `{"move":{"strikes":64}}`, `{"move":{"age_ns":-1}}`,
		"{}" + strings.Repeat(" ", messageSizeMax),
	} {
		if _, err := decode(frameMessage, []byte(bad)); err == nil {
			t.Errorf("accepted %.40s", bad)
		}
	}
}

// No message makes the leader panic, overflow, or send a move that its peers would reject.
func FuzzMessage(f *testing.F) {
	f.Add([]byte(example))
	f.Fuzz(func(t *testing.T, body []byte) {
		m, err := decode(frameMessage, body)
		if err != nil {
			return
		}
		view := placement.View{
			Leader: "b", Reports: placement.Reports{"a": m.LatencyReport, "b": {}},
			Voters: []placement.Voter{{ID: "a", CaughtUp: true}, {ID: "b"}},
		}
		view.Ranks()
		new(placement.Judge).Decide(0, &view, m.Move)
		if view.CommitTime("a") < 0 || !m.Move.After(placement.Memory/2).Next(placement.Undone, "b").Valid() {
			t.Errorf("got %+v; want a commit time and a next move that are valid", m)
		}
	})
}
