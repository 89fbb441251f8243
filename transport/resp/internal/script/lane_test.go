//go:build linux

package script_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/resp/internal/script"
	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
	"github.com/lockd-io/lockd/transport/resp/internal/script/scripttest"
)

// requestTime is how long asking's scripts run before each request.
const requestTime = 40 * time.Millisecond

// asking is a worker whose scripts list keys once per argument.
func asking(in io.Reader, out io.Writer) {
	from := bufio.NewReader(in)
	send := func(id uint64, m frame.Message) { _, _ = out.Write(frame.Append(nil, id, m)) }
	send(0, new(frame.Ready))
	for {
		id, m, err := frame.Read(from)
		s, is := m.(*frame.Script)
		if err != nil || !is {
			return
		}
		result := new(frame.Result)
		if !s.Interactive {
			result.Outcome = frame.NeedsInteractive
		}
		for i := 0; i < len(s.Arguments) && result.Outcome == frame.Ran; i++ {
			time.Sleep(requestTime)
			send(id, &frame.Request{List: true})
			_, m, _ = frame.Read(from)
			if m == nil || m.(*frame.Response).Abort {
				result.Outcome = frame.Failed
			}
		}
		send(id, result)
	}
}

// An identity that sends key-listing scripts over many connections delays another identity by one
// script, and by no more if that script is long.
func TestIdentitiesShareLane(t *testing.T) {
	for _, questions := range []int{1, 2, 50} {
		t.Run(fmt.Sprint(questions, " questions"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := script.NewRunner(script.Options{Start: func() (*script.Process,
					error) {
					return scripttest.Serve(asking), nil
				}})
				defer r.Close()
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				for range 50 {
					greedy := newClient(r)
					greedy.identity = "greedy"
					go func() {
						for ctx.Err() == nil {
							greedy.eval(ctx, "return", nil, make([]string, questions)...)
						}
					}()
				}
				modest := newClient(r)
				modest.identity = "modest"
				for range 80 { // which takes less than aloneMax
					time.Sleep(70 * time.Millisecond)
					began := time.Now()
					if got := modest.eval(ctx, "return", nil, "once"); got != nil {
						t.Fatalf("got %v; want nil", got)
					}
					if took := time.Since(began); took > 6*requestTime {
						t.Fatalf("a script of %v has taken %v", requestTime, took)
					}
				}
			})
		})
	}
}

// A panic while serving a solo script's request releases the lane and stops the waiting worker.
func TestPanicEndsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := script.NewRunner(script.Options{Start: func() (*script.Process, error) { return scripttest.Serve(asking), nil }})
		defer r.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		func() {
			defer func() {
				if recover() == nil {
					t.Error("no panic")
				}
			}()
			c := newClient(r)
			s, err := r.Add("", "return")
			require.NoError(t, err)
			tx := c.keys.Begin()
			tx.List = func(string) ([]string, error) { panic("a bug") }
			_, _ = r.Run(ctx, &script.Call{Client: &c.Client, Latest: true, Script: s, Arguments: []string{"once"}}, tx, nil)
		}()
		if got := newClient(r).eval(ctx, "return", nil, "once"); got != nil {
			t.Errorf("got %v; want nil", got)
		}
	})
}

// An identity whose scripts keep killing shared workers is soon isolated, even if the scripts
// succeed when they run solo.
func TestExitsAreCharged(t *testing.T) {
	var mu sync.Mutex
	both := 0 // workers that have run both identities' scripts
	r := script.NewRunner(script.Options{Start: func() (*script.Process, error) {
		return scripttest.Serve(func(in io.Reader, out io.Writer) {
			_, _ = out.Write(frame.Append(nil, 0, new(frame.Ready)))
			seen := make(map[string]bool)
			for from := bufio.NewReader(in); ; {
				id, m, err := frame.Read(from)
				s, is := m.(*frame.Script)
				if err != nil || !is {
					return
				}
				seen[s.Arguments[0]] = true
				if len(seen) == 2 {
					mu.Lock()
					both++
					mu.Unlock()
					clear(seen)
				}
				if s.Arguments[0] == "hostile" && !s.Interactive {
					return
				}
				_, _ = out.Write(frame.Append(nil, id, new(frame.Result)))
			}
		}), nil
	}})
	defer r.Close()
	for range 50 {
		for _, identity := range []string{"other", "hostile"} {
			c := newClient(r)
			c.identity = identity
			if got := c.eval(t.Context(), "return", nil, identity); got != nil {
				t.Fatalf("got %v; want nil", got)
			}
		}
	}
	if both > 5 {
		t.Errorf("%d workers have run scripts of both", both)
	}
}
