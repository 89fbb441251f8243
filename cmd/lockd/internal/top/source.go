package top

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/lockd-io/lockd/cmd/lockd/internal/nodes"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/transport/web/overview"
)

const path = "/v1/overview"

// A source is the nodes of a cluster, of which one is asked at a time.
type source struct {
	web *remote.Web
	at  int // of the endpoint to ask first
}

// follow tells what a node says, with the details of a lock unless its name is "", until ctx ends. If the node dies, it asks the next one.
func (s source) follow(ctx context.Context, lock string, tell func(news)) {
	where := path
	if lock != "" {
		where += "?lock=" + url.QueryEscape(lock)
	}
	_ = nodes.Each(ctx, s.web, s.at, func(i int, endpoint string) (heard bool, err error) { // the cause of ctx
		err = nodes.Read(ctx, s.web, endpoint, where, func(e nodes.Event) error {
			page, err := parse(e.Data)
			if err == nil {
				heard = true
				tell(news{page: page, lock: lock, at: i})
			}
			return err
		})
		return heard, err
	}, func(err error) error {
		tell(news{lock: lock, err: err})
		return nil
	})
}

// once returns a single page, both decoded and raw.
func (s source) once(ctx context.Context) (*overview.Page, []byte, error) {
	return nodes.Fetch[*overview.Page](ctx, s.web, path, "cluster")
}

func parse(raw []byte) (*overview.Page, error) { return nodes.Decode[*overview.Page](raw, "cluster") }

// reasons says of each endpoint why it does not answer.
func reasons(err error) string {
	unreached, is := errors.AsType[*remote.UnreachedError](err)
	if !is {
		return err.Error()
	}
	var all []string
	for _, e := range unreached.Endpoints {
		all = append(all, fmt.Sprintf("%s: %v", e.Endpoint, e.Err))
	}
	return strings.Join(all, "; ")
}
