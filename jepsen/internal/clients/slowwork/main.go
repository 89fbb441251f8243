// Command slowwork makes one client library run work that is slow to stop, and reads meanwhile
// whether the service still has its lock.
//
//	slowwork [-revoke] NAME URL DRIVER [ARGUMENT...]
//
// With -revoke, each grant is instead revoked at the end of an outage, and that event is withheld.
//
// It prints each history.Work as a line of JSON. After SIGINT, it finishes the current one, which
// needs a working service.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/local" // local://
	_ "github.com/lockd-io/lockd/lockapi/redis" // redis://
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	// ttl makes a lease end within the shortest outage.
	ttl = 5 * time.Second
	// closeEvery is how often a client is closed under its work, unless that is a plain hold. The
	// number is coprime to that of the forms, so that they take turns.
	closeEvery = 5
	// stubbornEvery is how often a work ignores its loss, or a leader does not. It is coprime to
	// both of those numbers.
	stubbornEvery = 3
	// workMax exceeds the time between two outages.
	workMax = 30 * time.Second
)

// A subject is a client library under test.
type subject struct {
	name      string // also of its lock
	endpoints []string
	forms     []string // of its works, in turn
	driver    clientdriver.Options
	observer  *lockapi.Client
	program   *clientdriver.Process
	works     int // so far

	// Only with -revoke.
	link     *link
	operator *operator.Client
}

func main() {
	revokes := flag.Bool("revoke", false, "revoke each grant at the end of an outage")
	flag.Parse()
	if err := run(flag.Args(), *revokes); err != nil {
		log.Fatal(err)
	}
}

func run(args []string, revokes bool) (err error) {
	if len(args) < 3 {
		return errors.New("usage: slowwork [-revoke] NAME URL DRIVER [ARGUMENT...]")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	s := &subject{name: args[0], forms: []string{"block", "election"}, driver: clientdriver.Options{Command: args[2:]}}
	endpoints, isCluster := strings.CutPrefix(args[1], "lockd://")
	s.endpoints = strings.Split(endpoints, ",")
	if isCluster {
		s.forms = []string{"block", "plain", "job", "election"}
	}
	if s.observer, err = lockapi.Open(ctx, args[1], lockapi.Options{}); err != nil {
		return err
	}
	if revokes {
		err = s.prepareRevokes()
	}
	for err == nil && ctx.Err() == nil {
		err = s.runProcess(ctx)
	}
	return errors.Join(err, s.observer.Close(ctx))
}

// prepareRevokes puts the subject behind a link, and leaves it the forms that can be revived.
func (s *subject) prepareRevokes() (err error) {
	if s.operator, err = operator.Open(s.endpoints, remote.Options{}); err != nil {
		return err
	}
	if s.link, err = newLink(s.endpoints); err != nil {
		return err
	}
	s.name += ", revoked"
	s.endpoints, s.forms = s.link.addresses, []string{"block", "plain"}
	s.driver.Env = []string{"LOCKD_ENDPOINTS_ONLY=1"} // or it would go around the link
	return nil
}

// runProcess runs works in a new process, until its client is closed.
func (s *subject) runProcess(ctx context.Context) (err error) {
	if s.program, err = clientdriver.Start(s.driver); err != nil {
		return err
	}
	defer s.program.Kill()
	if _, err := s.program.Connect(context.WithoutCancel(ctx), s.endpoints, ttl); err != nil {
		return err
	}
	for isClosed := false; !isClosed; s.works++ {
		w := &work{subject: s, lasts: workMax}
		w.By, w.Form = s.name, s.forms[s.works%len(s.forms)]
		w.isStubborn = (s.works%stubbornEvery == 0) != w.IsLeader() && w.Form != "job"
		if s.works%closeEvery == 0 {
			w.lasts = 0
		}
		if err := w.run(ctx); err != nil {
			return fmt.Errorf("%s %d: %w", w.Form, s.works, err)
		}
		if err := json.NewEncoder(os.Stdout).Encode(w.Work); err != nil {
			return err
		}
		isClosed = w.isClosed || w.Leaked || s.link != nil && ctx.Err() != nil
	}
	return nil
}
