package pending

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

func release(seq api.Seq) api.Command {
	return api.Command{Op: api.OpRelease, Session: 7, Seq: seq}
}

func add(t *Table[int], c api.Command, respond Func) (*Command[int], Ticket, error) {
	return t.Add(c.Key(), c.Op, api.AppendCommand(nil, &c), respond)
}

// A retry may carry newer acknowledgements. Any other difference makes it a different command.
func TestCallersShareACommand(t *testing.T) {
	var table Table[int]
	var got []int
	respond := func(caller int) Func { return func(api.Key, api.Result, error) { got = append(got, caller) } }
	c := release(3)
	_, first, _ := add(&table, c, respond(1))
	c.Mark, c.Seen = 2, 5
	_, second, _ := add(&table, c, respond(2))
	shared, _, err := add(&table, c, respond(3))
	if err != nil || table.Len() != 1 || shared.Callers() != 3 {
		t.Fatalf("got %+v, %v; want one command with three callers", shared, err)
	}
	c.Grant++
	if _, _, err := add(&table, c, respond(4)); !errors.Is(err, ErrKeyReused) {
		t.Errorf("a different command with the same key: %v", err)
	}
	table.Withdraw(table.Find(first), first)
	if table.Find(first) != nil || table.Find(second) != shared {
		t.Error("the wrong caller was withdrawn")
	}
	var out Responses
	table.Complete(shared, &api.Result{}, nil, &out)
	out.Deliver()
	out.Deliver()
	if !slices.Equal(got, []int{2, 3}) || table.Len() != 0 {
		t.Errorf("responses went to %v; %d commands remain", got, table.Len())
	}
}

// A reused entry keeps nothing from its previous command, and old tickets do not match it.
func TestReuse(t *testing.T) {
	var table Table[int]
	old, ticket, _ := add(&table, release(1), nil)
	raw := old.Bytes()
	old.State = 5
	table.Withdraw(old, ticket)
	c, _, _ := add(&table, release(1), nil)
	if c != old || c.State != 0 || c.Callers() != 1 || !slices.Equal(c.Raw, raw) || table.Find(ticket) != nil {
		t.Errorf("got %+v; want the old entry, without its state or tickets", c)
	}
	clear(c.Raw)
	if slices.Equal(c.Raw, raw) {
		t.Error("the result of Bytes was reused")
	}
}

func TestOrder(t *testing.T) {
	var table Table[int]
	var all [5]*Command[int]
	for i := range all {
		all[i], _, _ = add(&table, release(api.Seq(i)), nil)
	}
	table.MoveToBack(all[0])
	table.MoveToBack(all[0])
	table.MoveToFront(all[3])
	table.MoveToFront(all[3])
	var got []api.Seq
	for c := range table.All() {
		got = append(got, c.Key.Seq)
		table.Complete(c, &api.Result{}, nil, &Responses{})
	}
	if !slices.Equal(got, []api.Seq{3, 1, 2, 4, 0}) || table.first != nil || table.last != nil {
		t.Errorf("order %v", got)
	}
}

// A caller whose context ends gets the response if it is too late to withdraw. Otherwise the
// response would wake the next user of the pooled waiter.
func TestWithdrawRacesWithResponse(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var waiters Waiters
	for _, want := range []error{nil, context.Canceled, nil} {
		var respond Func
		r, err := waiters.Do(ctx, func(f Func) (Ticket, error) {
			respond = f
			return Ticket{}, nil
		}, func(Ticket) error {
			if want == nil {
				go respond(api.Key{}, api.Result{Status: api.StatusOK}, nil)
			}
			return want
		})
		if !errors.Is(err, want) || (r.Status == api.StatusOK) != (want == nil) {
			t.Errorf("got %+v, %v; want %v", r, err, want)
		}
	}
}

// A table keeps a bounded number of small buffers, and never reuses one that Bytes has returned.
func TestSparesAreBounded(t *testing.T) {
	for size, want := range map[int]int{spareSizeMax: sparesMax, spareSizeMax + 1: 0} {
		var table Table[int]
		for seq := range api.Seq(sparesMax + 1) {
			c, _, _ := table.Add(api.Key{Seq: seq}, api.OpStore, make([]byte, size), nil)
			if shared := &c.Bytes()[0] == &c.Raw[0]; shared != (want == 0) {
				t.Fatalf("%d bytes are shared: %t", size, shared)
			}
		}
		for c := range table.All() {
			table.Complete(c, &api.Result{}, nil, &Responses{})
		}
		if len(table.spares) != want {
			t.Errorf("%d spares of %d bytes, want %d", len(table.spares), size, want)
		}
	}
}
