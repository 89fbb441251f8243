// Command slowwork makes one client library run work that is slow to stop, and reads meanwhile
// whether the service still has its lock.
//
//	slowwork NAME URL DRIVER [ARGUMENT...]
//
// It prints each history.Work as a line of JSON. After SIGINT, it finishes the current one, which
// needs a working service.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/local"  // local://
	_ "github.com/lockd-io/lockd/lockapi/redis"  // redis://
	_ "github.com/lockd-io/lockd/lockapi/remote" // lockd://
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	// ttl makes a lease end within the shortest outage.
	ttl = 5 * time.Second
	// closeEvery is how often a client is closed under its work, unless that is a plain hold. The
	// number is coprime to that of the forms, so that they take turns.
	closeEvery = 5
	// stubbornEvery is how often a work ignores its loss. It is coprime to both of those numbers.
	stubbornEvery = 3
	// workMax exceeds the time between two outages.
	workMax = 30 * time.Second
)

// A subject is a client library under test.
type subject struct {
	name     string // also of its lock
	url      string
	command  []string
	observer *lockapi.Client
	program  *clientdriver.Process
	works    int // so far
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(args []string) (err error) {
	if len(args) < 3 {
		return errors.New("usage: slowwork NAME URL DRIVER [ARGUMENT...]")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	s := &subject{name: args[0], url: args[1], command: args[2:]}
	if s.observer, err = lockapi.Open(ctx, s.url, lockapi.Options{}); err != nil {
		return err
	}
	for err == nil && ctx.Err() == nil {
		err = s.runProcess(ctx)
	}
	return errors.Join(err, s.observer.Close(ctx))
}

// runProcess runs works in a new process, until its client is closed.
func (s *subject) runProcess(ctx context.Context) (err error) {
	if s.program, err = clientdriver.Start(clientdriver.Options{Command: s.command}); err != nil {
		return err
	}
	defer s.program.Kill()
	forms := []string{"block", "election"}
	endpoints, isCluster := strings.CutPrefix(s.url, "lockd://")
	if isCluster {
		forms = append(forms, "plain", "job")
	}
	if _, err := s.program.Connect(context.WithoutCancel(ctx), strings.Split(endpoints, ","), ttl); err != nil {
		return err
	}
	for isClosed := false; !isClosed; s.works++ {
		w := &work{subject: s, lasts: workMax}
		w.By, w.Form = s.name, forms[s.works%len(forms)]
		w.isStubborn = s.works%stubbornEvery == 0 && w.Form != "job"
		if s.works%closeEvery == 0 {
			w.lasts = 0
		}
		if err := w.run(ctx); err != nil {
			return fmt.Errorf("%s %d: %w", w.Form, s.works, err)
		}
		if err := json.NewEncoder(os.Stdout).Encode(w.Work); err != nil {
			return err
		}
		isClosed = w.isClosed || w.Leaked
	}
	return nil
}
