package service

import (
	"errors"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

//fault:command-bytes-are-not-counted
func TestCommandBytesCountUntilTheResponse(t *testing.T) {
	s, b := newService(t)
	s.Usage.WithLimit(usage.RequestBytes, 5<<10) // a quarter is for one identity's acquires
	l := &recorder{}
	conn := s.NewConn(anyone(s), l, 1)
	conn.Submit(openCommand(1))
	id := l.lastResult.Session
	b.delaying = true
	for seq := range api.Seq(3) {
		c := acquireCommand(id, seq+1)
		c.Specs[0].Name = strings.Repeat("n", api.NameSizeMax)
		conn.Submit(c)
	}
	conn.Submit(&api.Command{Op: api.OpRenew, Session: id, Seq: 1})
	conn.Submit(acquireCommand(id, 4))
	if len(b.delayed) != 4 || len(l.errs) != 1 || !errors.Is(l.errs[0], backend.ErrOverloaded) {
		t.Fatalf("%d commands were sent, with the errors %v", len(b.delayed), l.errs)
	}
	conn.Close()
	if s.Usage.Total(usage.RequestBytes) == 0 {
		t.Error("closing the connection frees the quota, but not the memory")
	}
	b.release()
	if left := s.Usage.Total(usage.RequestBytes) + s.Usage.Total(usage.Commands); left != 0 {
		t.Errorf("%d are still counted", left)
	}
}
