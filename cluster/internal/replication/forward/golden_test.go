package forward

import (
	"fmt"
	"io"
	"testing"

	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestGoldenFormat(t *testing.T) {
	golden.Check(t, "forward", func(w io.Writer) {
		fmt.Fprintln(w, "types:",
			frameCommands, frameOutcomes, frameRefused, framePing, framePong, frameRead, frameCommitted)
		fmt.Fprintf(w, "pong: %x\n", appendPong(nil, pong{clock.Reading{Index: 1, Time: 300}, 7, []string{"n1", "n2"}}))
		fmt.Fprintf(w, "committed: %x\n", appendCommitted(nil, Committed{Index: 1, Term: 2, Now: 300}, 4))
		c := api.Command{Op: api.OpRelease, Identity: "me", Session: 1, Seq: 3, Mark: 2, Seen: 4, Grant: 5}
		raw, s := api.AppendCommand(nil, &c), new(Stream)
		s.Put(c.Op, c.Session, raw)
		s.Return(&api.Outcome{Kind: api.OutcomeResponse, Key: c.Key()}, api.Sum(raw), 300)
		for _, frame := range s.queue {
			fmt.Fprintf(w, "type %d: %x\n", frame.kind, frame.body)
		}
	})
}
