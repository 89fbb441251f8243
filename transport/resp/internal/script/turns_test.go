//go:build linux

package script_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/script"
	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
	"github.com/lockd-io/lockd/transport/resp/internal/script/scripttest"
)

// startSleepers returns a runner whose scripts take as long as their argument says.
func startSleepers() *script.Runner {
	return script.NewRunner(script.Options{Start: func() (*script.Process, error) {
		alive, kill := context.WithCancel(context.Background())
		p := scripttest.Serve(func(in io.Reader, out io.Writer) {
			_, _ = out.Write(frame.Append(nil, 0, new(frame.Ready)))
			for from := bufio.NewReader(in); ; {
				id, m, err := frame.Read(from)
				if err != nil {
					return
				}
				takes, _ := time.ParseDuration(m.(*frame.Script).Arguments[0])
				select {
				case <-time.After(takes):
				case <-alive.Done():
					return
				}
				_, _ = out.Write(frame.Append(nil, id, &frame.Result{Took: takes}))
			}
		})
		closePipes := p.Kill
		p.Kill = func() {
			kill()
			closePipes()
		}
		return p, nil
	}})
}

func evalAs(ctx context.Context, r *script.Runner, identity, takes string) any {
	c := newClient(r)
	c.identity = identity
	return c.eval(ctx, "return", nil, takes)
}

// An identity that floods a shared worker, over new connections, delays another identity by a few
// scripts. It does not matter whether they kill the worker, or whether both are throttled.
//
//fault:flood-starves-shared-worker
func TestIdentitiesShareWorker(t *testing.T) {
	for _, takes := range []string{"45ms", "1h"} {
		for _, throttled := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, throttled %t", takes, throttled), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r := startSleepers()
					defer time.Sleep(time.Minute) // for the pause after a slow client's script
					defer r.Close()
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					if throttled {
						evalAs(ctx, r, "modest", "1h")
						evalAs(ctx, r, "greedy", "1h")
					}
					for range 200 {
						go func() {
							for ctx.Err() == nil {
								evalAs(ctx, r, "greedy", takes)
							}
						}()
					}
					for range 10 {
						time.Sleep(70 * time.Millisecond)
						began := time.Now()
						got := evalAs(ctx, r, "modest", "0s")
						if took := time.Since(began); got != nil || took > 1500*time.Millisecond {
							t.Fatalf("got %v after %v; want nil within one turn of the brief lane", got, took)
						}
					}
				})
			})
		}
	}
}

// A script that computes for long leaves the brief lane, like one that keeps making requests.
func TestBriefLaneIsBrief(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startSleepers()
		defer r.Close()
		go evalAs(t.Context(), r, "first", "300ms")
		synctest.Wait()
		long := make(chan any)
		go func() { long <- evalAs(t.Context(), r, "long", "1900ms") }()
		time.Sleep(150 * time.Millisecond)
		began := time.Now()
		got := evalAs(t.Context(), r, "modest", "0s")
		if took := time.Since(began); got != nil || took > time.Second {
			t.Errorf("got %v after %v; want nil within one turn of the brief lane", got, took)
		}
		if got := <-long; got != nil {
			t.Errorf("the long script: got %v; want nil", got)
		}
	})
}
