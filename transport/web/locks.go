package web

import (
	"bufio"
	"context"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// lock serves one lock.
func (s *Server) lock(w http.ResponseWriter, r *http.Request, name string) error {
	parameters, err := parse(r, "stale", "brief")
	switch {
	case err != nil:
		return invalid(err.Error())
	case name == "":
		return newHTTPError(http.StatusNotFound, "the lock name is missing")
	case !api.ValidName(name):
		return invalid(api.LimitName.String())
	}
	q := backend.Query{Name: name, Stale: parameters.stale, Brief: parameters.brief}
	found, view, err := s.findLock(r.Context(), q)
	if err != nil {
		return err
	}
	setAsOfHeaders(w, &view)
	return respond(w, jsondoc.NewLock(found))
}

// findLock reads the lock q.Name, as ctx's caller may see it.
func (s *Server) findLock(ctx context.Context, q backend.Query) (api.LockView, backend.View, error) {
	view, err := s.service.Inspect(ctx, q)
	access.From(ctx).RedactLocks(view.Locks)
	found := api.LockView{Name: q.Name} // a lock that the view omits is unused
	for _, l := range view.Locks {
		if l.Name == q.Name {
			found = l
		}
	}
	return found, view, err
}

func (s *Server) locks(w http.ResponseWriter, r *http.Request, _ string) error {
	p, err := parse(r, "prefix", "after", "limit", "stale")
	if err != nil {
		return invalid(err.Error())
	}
	if err := access.From(r.Context()).CheckPrefix(listLocks, p.prefix); err != nil {
		return err
	}
	view, err := s.service.Inspect(r.Context(),
		backend.Query{Prefix: p.prefix, After: p.after, Limit: p.limit, Stale: p.stale})
	if err != nil {
		return err
	}
	setAsOfHeaders(w, &view)
	w.Header().Set("Content-Type", typeJSON)
	writePage(bufio.NewWriterSize(w, pageBuffer), &view)
	return nil
}

// writePage encodes one lock at a time, because a page with long queues could need hundreds of
// megabytes. It stops on an error, which means that the client has disconnected.
func writePage(out *bufio.Writer, view *backend.View) {
	_, _ = out.WriteString(`{"locks":[`)
	var lock jsondoc.Lock // encoded by address, which spares two copies of each
	for i := range view.Locks {
		if i > 0 {
			_ = out.WriteByte(',')
		}
		lock = jsondoc.NewLock(view.Locks[i])
		if err := jsonv2.MarshalWrite(out, &lock, json.DefaultOptionsV1()); err != nil {
			return
		}
	}
	fmt.Fprintf(out, "],\"more\":%t}\n", view.More)
	_ = out.Flush()
}

// setAsOfHeaders reports how recent the response is.
func setAsOfHeaders(w http.ResponseWriter, view *backend.View) {
	w.Header().Set("Lockd-Applied-Index", strconv.FormatUint(uint64(view.Index), 10))
	w.Header().Set("Lockd-Machine-Time-Ms", strconv.FormatInt(int64(view.At)/int64(api.Millisecond), 10))
}

// parameters are a request's validated query parameters.
type parameters struct {
	prefix, after string
	lock          string // "", or a valid name
	limit, offset int
	// For listing sessions.
	identity, label, afterIdentity string
	stale, force, brief            bool
}

func readBool(to *bool) func(string) error {
	return func(v string) (err error) {
		if *to, err = strconv.ParseBool(v); err != nil {
			return errors.New("true or false")
		}
		return nil
	}
}

// parse reads the query parameters of r. An unknown parameter is an error: if ?perfix=a were
// ignored, a script would get all locks.
func parse(r *http.Request, known ...string) (p parameters, err error) {
	given, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return p, fmt.Errorf("query: %w", err)
	}
	read := map[string]func(string) error{
		"prefix":         func(v string) error { p.prefix = v; return checkNamePart(v) },
		"after":          func(v string) error { p.after = v; return checkNamePart(v) },
		"identity":       func(v string) error { p.identity = v; return checkNamePart(v) },
		"label":          func(v string) error { p.label = v; return checkNamePart(v) },
		"after_identity": func(v string) error { p.afterIdentity = v; return checkNamePart(v) },
		"lock": func(v string) error {
			p.lock = v
			if !api.ValidName(v) {
				return errors.New(api.LimitName.String())
			}
			return nil
		},
		"limit": func(v string) (err error) {
			if p.limit, err = strconv.Atoi(v); err != nil || p.limit < 1 || p.limit > pageMax {
				return fmt.Errorf("a number from 1 to %d", pageMax)
			}
			return nil
		},
		"offset": func(v string) (err error) {
			if p.offset, err = strconv.Atoi(v); err != nil || p.offset < 0 {
				return errors.New("a number, at least 0")
			}
			return nil
		},
		"stale": readBool(&p.stale),
		"force": readBool(&p.force),
		"brief": readBool(&p.brief),
	}
	p.limit = pageDefault
	for _, name := range known {
		values := given[name]
		delete(given, name)
		switch {
		case len(values) == 0 || len(values) == 1 && values[0] == "":
			continue
		case len(values) > 1:
			return p, fmt.Errorf("%s: given more than once", name)
		}
		if err := read[name](values[0]); err != nil {
			return p, fmt.Errorf("%s must be %w", name, err)
		}
	}
	for name := range given {
		return p, errors.New(orNewer("unknown parameter " + usertext.Quote(name)))
	}
	return p, nil
}

func checkNamePart(v string) error {
	if !api.ValidText(v, api.NameSizeMax) {
		return fmt.Errorf("at most %d bytes of UTF-8 without NUL", api.NameSizeMax)
	}
	return nil
}
